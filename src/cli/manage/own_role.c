#include "cli/manage/own_role.h"

#include "base/err.h"
#include "base/json/jsonw.h"
#include "base/proto/backup_right.h"
#include "client/common/fetch_tree.h"
#include "client/common/reply.h"

/* Adds a pattern to the JSON strings in `list`, unless it is there or in the array `held`. */
static void add_pattern(struct buf *list, struct span pattern, const json_t *held)
{
    struct buf item = {0};

    for (size_t i = 0; i < json_array_size(held); i++) {
        if (span_eq(span_of(json_text(json_array_get(held, i))), pattern))
            return;
    }
    buf_char(&item, ',');
    jsonw_str(&item, pattern);
    if (strstr(buf_cstr(list), buf_cstr(&item)) == NULL)
        buf_span(list, buf_as_span(&item));
    buf_fini(&item);
}

/* A directory needs two patterns: one for itself, and one for all below it. */
static bool add_directories(struct buf *list, const struct opt_value *directories,
                            const json_t *held)
{
    for (size_t i = 0; i < directories->items_count; i++) {
        const char *word = directories->items[i];
        struct buf key = {0};

        if (word[0] == '\0' || strchr(word, '*') != NULL)
            return false;
        fetch_tree_clean_key(word, &key);
        add_pattern(list, buf_as_span(&key), held);
        buf_printf(&key, key.len > 1 ? "/*" : "*");
        add_pattern(list, buf_as_span(&key), held);
        buf_fini(&key);
    }
    return true;
}

bool own_role_is_wanted(const struct opts *o)
{
    return opts_get(o, "read")->set || opts_get(o, "write")->set || opts_flag(o, "backup");
}

int own_role_body(struct buf *body, const char *name, const struct opts *o, const json_t *held,
                  struct buf *why)
{
    const json_t *rights = json_object_get(json_object_get(held, "permissions"), "kv");
    const json_t *reads = json_object_get(rights, "read");
    struct buf read = {0}, write = {0};
    int rc = ERR_USAGE;

    if (opts_flag(o, "backup"))
        add_pattern(&read, SPAN(BACKUP_RIGHT), reads);
    if (!add_directories(&write, opts_get(o, "write"), json_object_get(rights, "write")) ||
        !add_directories(&read, opts_get(o, "write"), reads) ||
        !add_directories(&read, opts_get(o, "read"), reads))
        buf_lit(why,
                "--read and --write take a directory, such as /app. For a pattern, use role grant");
    else if (own_role_is_wanted(o) && (strcmp(name, "guest") == 0 || strcmp(name, "root") == 0))
        buf_printf(why, "The role %s is reserved, so it cannot be a user's own role", name);
    else
        rc = 0;
    if (rc == 0 && read.len + write.len > 0) {
        buf_lit(body, "{\"role\":");
        jsonw_str(body, span_of(name));
        /* Each list begins with a comma. */
        buf_printf(body, ",\"%s\":{\"kv\":{\"read\":[%s],\"write\":[%s]}}}",
                   held != NULL ? "grant" : "permissions", read.len > 0 ? buf_cstr(&read) + 1 : "",
                   write.len > 0 ? buf_cstr(&write) + 1 : "");
    }
    buf_fini(&read);
    buf_fini(&write);
    return rc;
}
