/* stat: prints the time, version and mode of keys. */
#include "base/mem.h"
#include "cli/keys/commands.h"
#include "cli/keys/ls.h"
#include "client/requests/key_request.h"
#include "client/session/print.h"
#include "client/tree/listed_names.h"

#include <stdlib.h>

/* Lines with equal sort keys, such as those of directories, keep their order. */
static int by_newest(const void *left, const void *right)
{
    const struct span *a = left, *b = right;
    int order = memcmp(b->ptr, a->ptr, LISTED_NAMES_SORT_KEY_BYTES);

    return order != 0 ? order : (a->ptr > b->ptr) - (a->ptr < b->ptr);
}

static void print_sorted(struct span text)
{
    SCOPED(buf) out = {0};
    struct span *lines = NULL;
    size_t count = 0;

    while (text.len > 0) {
        lines = mem_grow(lines, count, sizeof(*lines));
        lines[count++] = span_cut(&text, '\n');
    }
    if (count > 1)
        qsort(lines, count, sizeof(*lines), by_newest);
    for (size_t i = 0; i < count; i++) {
        buf_span(&out, span_from(lines[i], LISTED_NAMES_SORT_KEY_BYTES));
        buf_char(&out, '\n');
    }
    print_out(&out);
    mem_free(lines);
}

static struct key_query query_of(const struct session *s, const struct opts *o)
{
    return (struct key_query){.facts = KEY_FACTS_ALL,
                              .has_depth = !opts_flag(o, "recursive"),
                              .omits_values = ls_prints_names(s)};
}

static enum exit_status print_by_time(struct session *s, const struct opts *o)
{
    SCOPED(buf) lines = {0};
    SCOPED(fail) f = {0};

    for (size_t i = 0; i < o->args_count; i++) {
        const struct key_reading r = {.session = s,
                                      .opts = o,
                                      .key = o->args[i],
                                      .query = query_of(s, o),
                                      .limit = session_limit(s, SESSION_TIME_STEPS)};

        if (ls_list(&r, &lines, &f) != 0)
            return key_read_fail(s, o, &f);
    }
    print_sorted(buf_as_span(&lines));
    return EXIT_FINE;
}

enum exit_status stat_run(struct session *s, const struct opts *o)
{
    bool is_sorted = opts_flag(o, "by-time");

    if (is_sorted && !ls_prints_names(s))
        return session_refuse("--by-time sorts only the usual lines; leave out --output");

    enum exit_status status = key_begin(s, o, (struct session_plan){0});

    if (status == EXIT_FINE && is_sorted)
        return print_by_time(s, o);
    for (size_t i = 0; i < o->args_count && status == EXIT_FINE; i++)
        status = ls_print(s, o, o->args[i], query_of(s, o));
    return status;
}
