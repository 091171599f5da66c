/* fence: see fence.h. */
#include "base/env.h"
#include "base/err.h"
#include "base/num.h"
#include "cli/common/fence.h"

#include <stdlib.h>
#include <string.h>

#define VARIABLE "COPSE_FENCE"

bool fence_is_set(void)
{
    return env_text(VARIABLE)[0] != '\0';
}

void fence_add(struct span key, uint64_t created_index)
{
    struct buf text = {0};

    if (fence_is_set())
        buf_printf(&text, "%s\n", env_text(VARIABLE));
    buf_span(&text, key);
    buf_printf(&text, "@%llu", (unsigned long long)created_index);
    CP_ASSERT(setenv(VARIABLE, buf_cstr(&text), 1) == 0);
    buf_fini(&text);
}

/* The condition for LINE, or NULL. */
static json_t *condition(struct span line)
{
    const char *at = line.len > 0 ? memrchr(line.ptr, '@', line.len) : NULL;
    uint64_t index;

    if (at == NULL || at == line.ptr ||
        !num_u64(span_from(line, (size_t)(at + 1 - line.ptr)), &index))
        return NULL;
    return json_pack("{s:s%, s:I}", "key", line.ptr, (size_t)(at - line.ptr), "createdIndex",
                     (json_int_t)index);
}

int fence_add_conditions(json_t *conditions, struct buf *why)
{
    struct span rest = span_of(env_text(VARIABLE));
    size_t at = 0;

    while (rest.len > 0) {
        const char *end = memchr(rest.ptr, '\n', rest.len);
        struct span line = {rest.ptr, end != NULL ? (size_t)(end - rest.ptr) : rest.len};
        json_t *one = condition(line);

        if (one == NULL) {
            buf_printf(why, VARIABLE " must have lines such as /lock@8, not \"%.*s\"",
                       (int)line.len, line.ptr);
            return ERR_USAGE;
        }
        json_array_insert_new(conditions, at++, one);
        rest = span_from(rest, end != NULL ? line.len + 1 : line.len);
    }
    return 0;
}
