/* Makes files of others ours when a change needs their place, and theirs again if it fails.
 *
 * Otherwise a later pull would remove the files that a failed adoption had put back. */
#include "deliver/destination/destination_priv.h"
#include "deliver/destination/edits.h"
#include "deliver/destination/written_names.h"

#define CLAIMED "claimed"
#define TAKEN   "taken"

/* Both files are lists of paths, each with a NUL. A missing one is empty. */
static int read_paths(const struct destination *d, const char *name, struct buf *out, struct err *e)
{
    const struct state_dir state = destination_state(d);
    int rc = state_file_may_exist(state, name) ? state_file_read(state, name, out, e) : 0;

    if (rc == ERR_MALFORMED)
        err_add(e, "; remove it");
    (void)buf_cstr(out);
    return rc;
}

/* All other names stay ours, also that of a file which was deleted by hand. */
static int disown(struct destination *d, const struct buf *paths, struct err *e)
{
    SCOPED(buf) rest = {0};
    const char *path;
    json_t *is_written;

    if (destination_read_names(d, e) != 0)
        return e->code;
    for (size_t at = 0; at < paths->len; at += strlen(paths->ptr + at) + 1)
        json_object_del(d->spared.written, paths->ptr + at);
    json_object_foreach(d->spared.written, path, is_written)
    {
        if (json_is_true(is_written))
            buf_add(&rest, path, strlen(path) + 1);
    }
    if (written_names_store(destination_state(d), &d->spared, NULL, buf_as_span(&rest), e) != 0)
        return e->code;
    return destination_read_names(d, e);
}

int destination_claim(struct destination *d, const struct buf *taken, struct err *e)
{
    if (taken->len == 0)
        return 0;
    if ((destination_adopts(d) && destination_keep_all(d, e) != 0) ||
        state_file_write(destination_state(d), CLAIMED, buf_as_span(taken), e) != 0)
        return e->code;
    return destination_release_names(d, e);
}

int destination_confirm_claim(struct destination *d, struct err *e)
{
    const struct state_dir state = destination_state(d);
    SCOPED(buf) paths = {0};

    if (!state_file_may_exist(state, CLAIMED))
        return 0;
    /* A proven version keeps what it takes, because nothing goes back from it. */
    if ((!d->is_way_back || d->marks.index == 0) &&
        (read_paths(d, TAKEN, &paths, e) != 0 || read_paths(d, CLAIMED, &paths, e) != 0 ||
         state_file_write(state, TAKEN, buf_as_span(&paths), e) != 0))
        return e->code;
    return state_file_remove(state, CLAIMED, e);
}

int destination_withdraw_claim(struct destination *d, struct err *e)
{
    SCOPED(buf) paths = {0};

    if (!state_file_may_exist(destination_state(d), CLAIMED))
        return 0;
    if (read_paths(d, CLAIMED, &paths, e) != 0 || disown(d, &paths, e) != 0)
        return e->code;
    return state_file_remove(destination_state(d), CLAIMED, e);
}

int destination_give_back(struct destination *d, struct err *e)
{
    SCOPED(buf) paths = {0};

    if (!state_file_may_exist(destination_state(d), TAKEN))
        return 0;
    /* Without --reload, the mark of a reload stays, and would show an earlier delivery. */
    if (read_paths(d, TAKEN, &paths, e) != 0 || edits_forget(d, buf_as_span(&paths), e) != 0 ||
        (d->marks.index == 0 && destination_mark_reload(d, false, e) != 0) ||
        disown(d, &paths, e) != 0)
        return e->code;
    return state_file_remove(destination_state(d), TAKEN, e);
}

int destination_keep_taken(struct destination *d, struct err *e)
{
    const struct state_dir state = destination_state(d);

    return state_file_may_exist(state, TAKEN) ? state_file_remove(state, TAKEN, e) : 0;
}
