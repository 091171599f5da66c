/* A response of the key API, which arrives in pieces whose size is the first byte plus one. The
 * reader of nodes survives any bytes, and agrees with jansson about all that jansson accepts. */
#include "../unit/client/tree/node_twin.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    if (n > 0)
        (void)node_twin_compare(span_make(bytes + 1, n - 1), (size_t)bytes[0] + 1);
    return 0;
}
