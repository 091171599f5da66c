/* The memory of a machine and its way back, on disk: see kept_state.h.
 *
 * Both files are a sequence of numbers of eight bytes, and of texts with their length in front. The
 * first number is the format. */
#include "cli/pull/kept_state.h"

#include "base/durable_file.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "base/reader.h"
#include "cli/delivery/state_file.h"

#include <errno.h>
#include <unistd.h>

#define MEMORY_FILE    "machine"
#define WAY_BACK_FILE  "way-back"
#define FORMAT         1
#define NODE_MIN_BYTES 24

static void add_number(struct buf *out, uint64_t number)
{
    uint64_t little = htole64(number);

    buf_add(out, &little, sizeof(little));
}

static void add_text(struct buf *out, struct span text)
{
    add_number(out, text.len);
    buf_span(out, text);
}

static uint64_t take_number(struct reader *r, uint64_t max)
{
    uint64_t number = reader_uint(r, sizeof(number));

    r->wrong = r->wrong || number > max;
    return number > max ? 0 : number;
}

static struct span take_text(struct reader *r)
{
    return reader_span(r, take_number(r, SIZE_MAX));
}

static int begin_reading(int dir, const char *name, struct buf *bytes, struct reader *r,
                         struct err *e)
{
    int rc = state_file_read(dir, name, bytes, e);

    *r = (struct reader){.rest = buf_as_span(bytes)};
    r->wrong = rc != 0 || take_number(r, FORMAT) != FORMAT;
    return rc;
}

static int end_reading(const struct reader *r, const char *name, struct err *e)
{
    return r->wrong || r->short_of || r->rest.len > 0
               ? err_set(e, ERR_MALFORMED, "its state file %s is damaged", name)
               : 0;
}

/* ---- the memory ---- */

static void take_why(struct reader *r, struct err *why)
{
    struct span text = take_text(r);

    err_set(why, ERR_USAGE, "%.*s", (int)text.len, text.ptr);
}

int kept_memory_read(int dir, struct machine_memory *out, struct err *e)
{
    struct machine_memory m = {0};
    struct buf bytes = {0};
    struct reader r;
    int rc = begin_reading(dir, MEMORY_FILE, &bytes, &r, e);

    if (rc == 0) {
        m.standing = (enum machine_standing)take_number(&r, STANDING_BAD);
        m.version = take_number(&r, UINT64_MAX);
        m.index = take_number(&r, UINT64_MAX);
        m.rejected.verdict = (enum machine_verdict)take_number(&r, VERDICT_REFUSED);
        m.rejected.version = take_number(&r, UINT64_MAX);
        m.rejected.index = take_number(&r, UINT64_MAX);
        take_why(&r, &m.rejected.why);
        m.trial.id = take_number(&r, UINT64_MAX);
        m.trial.step = (enum report_step)take_number(&r, REPORT_STEP_UNHEALTHY);
        take_why(&r, &m.trial.why);
        rc = end_reading(&r, MEMORY_FILE, e);
    }
    buf_fini(&bytes);
    *out = rc == 0 ? m : (struct machine_memory){0};
    return rc == -ENOENT ? 0 : rc;
}

int kept_memory_write(int dir, const struct machine_memory *memory, struct err *e)
{
    struct buf bytes = {0};

    add_number(&bytes, FORMAT);
    add_number(&bytes, memory->standing);
    add_number(&bytes, memory->version);
    add_number(&bytes, memory->index);
    add_number(&bytes, memory->rejected.verdict);
    add_number(&bytes, memory->rejected.version);
    add_number(&bytes, memory->rejected.index);
    add_text(&bytes, span_of(memory->rejected.why.text));
    add_number(&bytes, memory->trial.id);
    add_number(&bytes, memory->trial.step);
    add_text(&bytes, span_of(memory->trial.why.text));

    int rc = state_file_write(dir, MEMORY_FILE, buf_as_span(&bytes), e);

    buf_fini(&bytes);
    return rc;
}

/* ---- the way back ---- */

static void add_inputs(struct buf *out, const struct inputs *inputs)
{
    size_t count = inputs != NULL ? inputs->count : 0;

    add_number(out, count);
    for (size_t i = 0; i < count; i++) {
        const struct content *top = inputs->items[i].content;
        size_t nodes = top != NULL ? top->count : 0;

        add_text(out, inputs->items[i].key);
        add_number(out, nodes);
        for (size_t k = 0; k < nodes; k++) {
            add_number(out, top[k].is_dir);
            add_text(out, top[k].key);
            add_text(out, top[k].value);
        }
    }
}

static struct inputs *take_inputs(struct reader *r)
{
    size_t count = take_number(r, LIMIT_WATCH_KEYS);
    struct inputs *inputs = count > 0 ? inputs_new(count) : NULL;

    for (size_t i = 0; i < count; i++) {
        struct span key = take_text(r);
        size_t total = take_number(r, r->rest.len / NODE_MIN_BYTES);
        struct listing_node *nodes = mem_zalloc((total + 1) * sizeof(*nodes));

        for (size_t k = 0; k < total; k++) {
            nodes[k].dir = take_number(r, 1) != 0;
            nodes[k].key = take_text(r);
            nodes[k].value = take_text(r);
        }
        r->wrong = inputs_set(inputs, i, key, nodes, total, &(struct err){0}) != 0 || r->wrong;
        mem_free(nodes);
    }
    return inputs;
}

int way_back_read(int dir, struct way_back *out, struct err *e)
{
    struct buf bytes = {0};
    struct reader r;
    int rc = begin_reading(dir, WAY_BACK_FILE, &bytes, &r, e);

    *out = (struct way_back){0};
    if (rc == 0) {
        out->version = take_number(&r, UINT64_MAX);
        out->files = take_inputs(&r);
        out->inputs = take_inputs(&r);
        r.wrong = r.wrong || out->files == NULL;
        rc = end_reading(&r, WAY_BACK_FILE, e);
    }
    buf_fini(&bytes);
    return rc;
}

int way_back_write(int dir, uint64_t version, const struct inputs *files,
                   const struct inputs *inputs, struct err *e)
{
    struct buf bytes = {0}, before = {0};
    int rc = 0;

    add_number(&bytes, FORMAT);
    add_number(&bytes, version);
    add_inputs(&bytes, files);
    add_inputs(&bytes, inputs);
    if (state_file_read(dir, WAY_BACK_FILE, &before, &(struct err){0}) != 0 ||
        !span_eq(buf_as_span(&before), buf_as_span(&bytes)))
        rc = state_file_write(dir, WAY_BACK_FILE, buf_as_span(&bytes), e);
    buf_fini(&before);
    buf_fini(&bytes);
    return rc;
}

bool way_back_is_missing(int dir)
{
    return faccessat(dir, WAY_BACK_FILE, F_OK, 0) != 0 && errno == ENOENT;
}

int way_back_remove(int dir, struct err *e)
{
    return durable_file_remove(dir, WAY_BACK_FILE, e);
}

void way_back_fini(struct way_back *way_back)
{
    inputs_free(way_back->files);
    inputs_free(way_back->inputs);
    *way_back = (struct way_back){0};
}
