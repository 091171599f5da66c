#include "base/proto/own_keys.h"

bool own_keys_has(struct span top, struct span key, bool is_dir)
{
    if (key.len <= top.len) /* the top was asked for by name */
        return false;

    bool is_in_root = top.len <= 1;
    struct span rest = span_from(key, is_in_root ? 0 : top.len);

    (void)span_cut(&rest, '/');
    for (; rest.len > 0; is_in_root = false) {
        struct span name = span_cut(&rest, '/');

        if (own_keys_has_name(name, is_dir || rest.len > 0, is_in_root))
            return true;
    }
    return false;
}
