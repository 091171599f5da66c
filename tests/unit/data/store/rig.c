#include "rig.h"
#include "store_look.h"

enum v2_code run(struct store *s, struct store_op op, struct store_result *out)
{
    struct store_result ignored;
    enum v2_code code = store_apply(s, &op, NOW, out != NULL ? out : &ignored);
    store_check(s);
    return code;
}

uint64_t put(struct store *s, const char *path, const char *value)
{
    struct store_op op = {.verb = OP_PUT, .path = span_of(path), .value = span_of(value)};
    struct store_result r;
    ck_assert_int_eq(run(s, op, &r), V2_OK);
    return r.index;
}
