/* What pull knows of each path: see ledger.h. */
#include "deliver/destination/ledger.h"

#include "base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* ---- in memory ---- */

struct ledger_facts ledger_get(const struct ledger *ledger, struct span path)
{
    const struct ledger_entry *entry = path_table_find(&ledger->entries, path);

    return entry != NULL ? entry->facts : (struct ledger_facts){0};
}

static struct ledger_entry *add_entry(struct ledger *ledger, struct span path)
{
    return path_table_add(&ledger->entries, path, sizeof(struct ledger_entry));
}

struct ledger_facts *ledger_edit(struct ledger *ledger, struct span path)
{
    return &add_entry(ledger, path)->facts;
}

static void share_parents(const struct ledger_entry *entry)
{
    for (struct ledger_entry *at = path_entry_parent(entry); at != NULL && at->entry.depth > 0;
         at = path_entry_parent(at)) {
        if (at->facts.owner == OWNER_OTHERS)
            at->facts.owner = OWNER_SHARED;
    }
}

void ledger_set_owner(struct ledger *ledger, struct span path, enum ledger_owner owner)
{
    struct ledger_entry *entry = add_entry(ledger, path);

    entry->facts.owner = path.len > 0 ? owner : OWNER_OTHERS; /* the top is in no list of names */
    if (owner != OWNER_OTHERS)
        share_parents(entry);
}

void ledger_disown(struct ledger *ledger, struct span path)
{
    struct ledger_entry *at = add_entry(ledger, path);

    for (const struct ledger_entry *end = path_entry_after(at); at != end; at = path_entry_next(at))
        at->facts.owner = OWNER_OTHERS;
}

/* A directory is shared only while it holds files of pull. */
static void find_shared_directories(struct ledger *ledger)
{
    for (struct ledger_entry *at = path_table_top(&ledger->entries); at != NULL;
         at = path_entry_next(at)) {
        if (at->facts.owner == OWNER_PULL)
            share_parents(at);
        else
            at->facts.owner = OWNER_OTHERS;
    }
}

bool ledger_owns_nothing(const struct ledger *ledger)
{
    const struct ledger_entry *at = path_table_top(&ledger->entries);

    while (at != NULL && at->facts.owner != OWNER_PULL)
        at = path_entry_next(at);
    return at == NULL;
}

/* ---- sums ---- */

uint64_t ledger_sum(struct span path, mode_t type, struct span bytes)
{
    return hash_keyed((const uint64_t[]){hash_keyed((const uint64_t[]){0, 0}, path), type}, bytes);
}

uint64_t ledger_sum_of_empty(struct span path)
{
    return ledger_sum(path, S_IFDIR, SPAN(""));
}

static int by_bytes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

bool ledger_has_sum(const struct ledger *ledger, uint64_t sum)
{
    const struct buf *sums = &ledger->sums;

    return sums->len > 0 &&
           bsearch(&sum, sums->ptr, sums->len / sizeof(sum), sizeof(sum), by_bytes) != NULL;
}

void ledger_set_sums(struct ledger *ledger, const struct buf *sums)
{
    struct buf *out = &ledger->sums;

    buf_clear(out);
    buf_span(out, buf_as_span(sums));
    if (out->len == 0)
        return;
    qsort(out->ptr, out->len / sizeof(uint64_t), sizeof(uint64_t), by_bytes);
    ledger->has_sums = true;
}

bool ledger_has_written(const struct ledger *ledger, struct span path, const struct statx *status,
                        uint64_t sum)
{
    const struct statx_timestamp *time = &status->stx_mtime;
    const struct timespec *last = &ledger->written_by;

    if (!S_ISREG(status->stx_mode))
        return false;
    if (ledger_has_sum(ledger, sum) || sum == ledger_get(ledger, path).base.sum)
        return true;
    return !ledger->has_sums && ledger->is_complete && last->tv_sec != 0 &&
           (time->tv_sec != last->tv_sec ? time->tv_sec < last->tv_sec
                                         : time->tv_nsec <= last->tv_nsec);
}

/* ---- the files ---- */

static const struct {
    const char *name;
    const char *advice; /* for a damaged file. Without any, such a file counts as empty */
    bool is_temporary;  /* it is removed when it becomes empty */
} files[LEDGER_FILES] = {
    [LEDGER_NAMES] = {"names",
                      "; remove it, and move the delivered files out of the destination, because "
                      "pull can no longer tell them from those of others",
                      false},
    [LEDGER_PROGRAMS] = {"programs", "; remove it", false},
    [LEDGER_CLAIMED] = {"claimed", "; remove it", true},
    [LEDGER_TAKEN] = {"taken", "; remove it", true},
    [LEDGER_LEAVING] = {"leaving", NULL, true},
    [LEDGER_DELIVERED] = {"delivered", NULL, false}, /* edits are then replaced, after a copy */
    [LEDGER_SUMS] = {"sums", NULL, false},           /* that only leads to needless copies */
};

void base_encode(struct buf *out, struct base base)
{
    state_file_add_number(out, base.sum);
    state_file_add_number(out, base.rest);
    state_file_add_number(out, base.index);
    state_file_add_number(out, base.writable);
}

struct base base_decode(struct reader *r)
{
    struct base base;

    base.sum = state_file_take_number(r, UINT64_MAX);
    base.rest = state_file_take_number(r, UINT64_MAX);
    base.index = state_file_take_number(r, UINT64_MAX);
    base.writable = (mode_t)state_file_take_number(r, BASE_WRITE_BITS);
    return base;
}

/* The first five files are lists of paths, each with a NUL. */
static bool is_listed(const struct ledger_facts *facts, enum ledger_file file)
{
    const bool lists[LEDGER_FILES] = {[LEDGER_NAMES] = facts->owner == OWNER_PULL,
                                      [LEDGER_PROGRAMS] = facts->is_program,
                                      [LEDGER_CLAIMED] = facts->takeover == TAKEOVER_OPEN,
                                      [LEDGER_TAKEN] = facts->takeover == TAKEOVER_ACCEPTED,
                                      [LEDGER_LEAVING] = facts->is_leaving};

    return lists[file];
}

static void take_listed(struct ledger *ledger, struct span path, enum ledger_file file)
{
    if (file == LEDGER_NAMES)
        ledger_set_owner(ledger, path, OWNER_PULL);
    else if (file == LEDGER_PROGRAMS)
        ledger_edit(ledger, path)->is_program = true;
    else if (file == LEDGER_LEAVING)
        ledger_edit(ledger, path)->is_leaving = true;
    else /* a path that is in both has been accepted just before a crash */
        ledger_edit(ledger, path)->takeover =
            file == LEDGER_TAKEN ? TAKEOVER_ACCEPTED : TAKEOVER_OPEN;
}

static void encode(const struct ledger *ledger, enum ledger_file file, struct buf *out)
{
    if (file == LEDGER_SUMS)
        buf_span(out, buf_as_span(&ledger->sums));
    for (const struct ledger_entry *at = path_table_top(&ledger->entries); at != NULL;
         at = path_entry_next(at)) {
        if (is_listed(&at->facts, file)) {
            buf_add(out, at->entry.path.ptr, at->entry.path.len + 1);
        } else if (file == LEDGER_DELIVERED && !base_is_none(at->facts.base)) {
            state_file_add_text(out, at->entry.path);
            base_encode(out, at->facts.base);
        }
    }
}

static void decode_bases(struct ledger *ledger, struct reader r)
{
    while (r.rest.len > 0) {
        const struct span path = state_file_take_text(&r);
        const struct base base = base_decode(&r);

        if (r.short_of || r.wrong)
            return;
        ledger_edit(ledger, path)->base = base;
    }
}

static void decode(struct ledger *ledger, enum ledger_file file, struct span bytes)
{
    if (file == LEDGER_SUMS) {
        buf_span(&ledger->sums, bytes);
    } else if (file == LEDGER_DELIVERED) {
        decode_bases(ledger, (struct reader){.rest = bytes});
    } else {
        while (bytes.len > 0)
            take_listed(ledger, span_cut(&bytes, '\0'), file);
    }
}

static uint64_t hash_of(const struct buf *bytes)
{
    return bytes->len > 0 ? hash_bytes(buf_as_span(bytes)) | 1 : 0;
}

static int read_file(struct ledger *ledger, struct state_dir state, enum ledger_file file,
                     struct err *e)
{
    SCOPED(buf) bytes = {0};
    struct err why;
    int rc = state_file_read(state, files[file].name, &bytes, &why);

    /* The first release wrote the names as they are. Such a file is converted. */
    if (rc == ERR_MALFORMED && file == LEDGER_NAMES && bytes.ptr[bytes.len - 1] == '\0')
        rc = state_file_write(state, files[file].name, buf_as_span(&bytes), &why);
    if (file == LEDGER_SUMS)
        ledger->has_sums = rc != -ENOENT;
    ledger->stored[file] = hash_of(&bytes);
    if (rc == 0)
        decode(ledger, file, buf_as_span(&bytes));
    if (rc == 0 || rc == -ENOENT || (rc == ERR_MALFORMED && files[file].advice == NULL))
        return 0;
    if (rc == ERR_MALFORMED)
        err_add(&why, files[file].advice);
    return err_set(e, rc, "%s", why.text);
}

int ledger_read(struct ledger *ledger, struct state_dir state, struct err *e)
{
    struct ledger read = {.written_by = ledger->written_by};
    int rc = read_file(&read, state, LEDGER_NAMES, e);

    read.has_names = rc == 0;
    for (enum ledger_file file = LEDGER_NAMES + 1; rc == 0 && file < LEDGER_FILES; file++)
        rc = read_file(&read, state, file, e);
    if (rc != 0 && ledger->has_names) {
        ledger_fini(&read);
    } else {
        ledger_fini(ledger);
        *ledger = read;
    }
    ledger->is_complete = rc == 0;
    return rc;
}

int ledger_store(struct ledger *ledger, struct state_dir state, enum ledger_file file,
                 struct err *e)
{
    SCOPED(buf) bytes = {0};

    if (file == LEDGER_NAMES)
        find_shared_directories(ledger);
    encode(ledger, file, &bytes);

    const uint64_t hash = hash_of(&bytes);

    if (hash == ledger->stored[file])
        return 0;

    int rc = bytes.len == 0 && files[file].is_temporary
                 ? state_file_remove(state, files[file].name, e)
                 : state_file_write(state, files[file].name, buf_as_span(&bytes), e);

    if (rc == 0)
        ledger->stored[file] = hash;
    else
        ledger->is_unstored = true;
    return rc != 0 && file == LEDGER_NAMES ? err_wrap(e, "keep the list of written files") : rc;
}

void ledger_fini(struct ledger *ledger)
{
    path_table_fini(&ledger->entries);
    buf_fini(&ledger->sums);
}
