#include "base/key_path_order.h"

#define WORD_BYTES 8 /* neighbours mostly share a long beginning */

int key_path_order(struct span a, struct span b)
{
    size_t common = a.len < b.len ? a.len : b.len, i = 0;

    while (i + WORD_BYTES <= common && memcmp(a.ptr + i, b.ptr + i, WORD_BYTES) == 0)
        i += WORD_BYTES;
    while (i < common && a.ptr[i] == b.ptr[i])
        i++;
    if (i == common)
        return (a.len > b.len) - (a.len < b.len);
    if (a.ptr[i] == '/' || b.ptr[i] == '/') /* it comes before all other bytes */
        return a.ptr[i] == '/' ? -1 : 1;
    return (unsigned char)a.ptr[i] < (unsigned char)b.ptr[i] ? -1 : 1;
}
