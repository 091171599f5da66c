/* What each key was when it was last delivered: see bases.h. */
#include "deliver/destination/bases.h"

#include "base/hash.h"
#include "deliver/destination/destination_priv.h"

#define DELIVERED "delivered"

/* A key that becomes closed, or a new --mode, must reach an edited file too. The destination itself
 * does not change with its keys. */
struct base base_of(const struct destination *d, const struct files *files, const char *path)
{
    const struct tree_node *node =
        files->content != NULL ? content_find(files->content, span_of(path)) : NULL;

    if (node == NULL)
        return (struct base){0};
    if (node->is_dir)
        return (struct base){.rest = path[0] != '\0' ? content_hash(node) | 1 : 1,
                             .index = d->round_index};

    struct span name = path[0] != '\0' ? span_of(path) : buf_as_span(&d->name);
    const struct files_owner owner = files_access_owner(files->access, name);
    const uint64_t rest[] = {node->mode & KEY_EFFECTS, files_access_mode(files->access, name),
                             owner.has_user ? owner.user : UINT64_MAX,
                             owner.has_group ? owner.group : UINT64_MAX};

    return (struct base){
        .sum = destination_sum(span_of(path), S_IFREG, node->value),
        .rest = hash_keyed((const uint64_t[]){0, 0}, span_make(rest, sizeof(rest))) | 1,
        .index = d->round_index};
}

bool base_is_none(struct base base)
{
    return base.rest == 0;
}

bool base_is_same(struct base a, struct base b)
{
    return a.sum == b.sum && a.rest == b.rest;
}

void base_encode(struct buf *out, const char *path, struct base base)
{
    state_file_add_text(out, span_of(path));
    state_file_add_number(out, base.sum);
    state_file_add_number(out, base.rest);
    state_file_add_number(out, base.index);
    state_file_add_number(out, base.writable);
}

struct base base_decode(struct reader *r, struct buf *path)
{
    struct base base;

    buf_clear(path);
    buf_span(path, state_file_take_text(r));
    (void)buf_cstr(path);
    base.sum = state_file_take_number(r, UINT64_MAX);
    base.rest = state_file_take_number(r, UINT64_MAX);
    base.index = state_file_take_number(r, UINT64_MAX);
    base.writable = (mode_t)state_file_take_number(r, BASE_WRITE_BITS);
    return base;
}

/* ---- sets: each member is a string with the bytes of the struct ---- */

struct base bases_get(const json_t *bases, const char *path)
{
    const char *bytes = json_string_value(json_object_get(bases, path));
    struct base base = {0};

    if (bytes != NULL)
        memcpy(&base, bytes, sizeof(base));
    return base;
}

void bases_set(json_t *bases, const char *path, struct base base)
{
    json_t *bytes = json_stringn_nocheck((const char *)&base, sizeof(base));

    CP_ASSERT(json_object_set_new_nocheck(bases, path, bytes) == 0);
}

int bases_read(const struct destination *d, json_t *out, struct err *e)
{
    SCOPED(buf) bytes = {0}, path = {0};
    int rc = state_file_read_or_empty(destination_state(d), DELIVERED, &bytes, e);

    for (struct reader r = {.rest = buf_as_span(&bytes)}; r.rest.len > 0;) {
        const struct base base = base_decode(&r, &path);

        if (r.short_of || r.wrong)
            break;
        bases_set(out, path.ptr, base);
    }
    return rc;
}

int bases_store(const struct destination *d, json_t *bases, struct err *e)
{
    SCOPED(buf) bytes = {0};
    const char *path;
    json_t *unused;

    json_object_foreach(bases, path, unused)
    {
        if (!base_is_none(bases_get(bases, path)))
            base_encode(&bytes, path, bases_get(bases, path));
    }
    return state_file_update(destination_state(d), DELIVERED, buf_as_span(&bytes), e);
}
