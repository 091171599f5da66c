/* copse kept: lists the files that pull has kept from a destination, and prints one. */
#include "base/mem.h"
#include "client/session/print.h"
#include "client/terminal/preview.h"
#include "deliver/destination/copies.h"
#include "deliver/destination/destination.h"
#include "deliver/pull/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static void add_line(struct buf *out, const struct copy *copy)
{
    static const char *const reasons[] = {[COPY_EDITED] = "edited",
                                          [COPY_ORIGINAL] = "original",
                                          [COPY_ADOPTED] = "adopted",
                                          [COPY_MOVED] = "moved"};
    const time_t time_s = (time_t)copy->time_s;
    char time_text[64] = "-";
    struct tm local;

    if (localtime_r(&time_s, &local) != NULL)
        (void)strftime(time_text, sizeof(time_text), "%F %T", &local);
    buf_printf(out, "%" PRIu64 "\t%s\t%s\t", copy->number, time_text, reasons[copy->reason]);
    if (copy->mode == 0)
        buf_lit(out, "-\t-");
    else if (S_ISLNK(copy->mode))
        buf_printf(out, "link\t%u:%u", copy->user, copy->group);
    else
        buf_printf(out, "%o\t%u:%u", copy->mode & ALLPERMS, copy->user, copy->group);
    buf_printf(out, "\t%" PRIu64 "\t", copy->bytes);
    preview_text(out, copy->path);
    buf_char(out, '\n');
}

static void print_list(const struct copies *c)
{
    SCOPED(buf) text = {0};

    for (size_t i = 0; i < c->count; i++)
        add_line(&text, &c->items[i]);
    print_out(&text);
}

static int print_copy(const struct copies *c, const struct opts *o, struct err *e)
{
    const struct opt_value *number = opts_get(o, "number");
    const struct span path = span_of(o->args[1]);
    bool has_path = false;

    for (size_t i = c->count; i-- > 0;) {
        const struct copy *copy = &c->items[i];

        if (!span_eq(copy->path, path))
            continue;
        if (!number->set || (uint64_t)number->number == copy->number)
            return copies_print(c, copy, STDOUT_FILENO, e);
        has_path = true;
    }
    return content_refuse(path,
                          has_path ? "has no copy with this number; without PATH, kept lists them"
                                   : "has no copy; without PATH, kept lists the paths",
                          e);
}

static int show(const struct destination *d, const struct opts *o, struct err *e)
{
    SCOPED(copies) c = {.state = destination_state(d), .name = d->name.ptr};

    if (d->work < 0)
        return err_set(e, ERR_USAGE,
                       "has no state of pull; give the DEST and any --state-dir that pull has");
    if (copies_find_all(&c, e) != 0)
        return e->code;
    if (o->args_count > 1)
        return print_copy(&c, o, e);
    print_list(&c);
    return 0;
}

enum exit_status kept_run(struct session *s, const struct opts *o)
{
    bool has_number = opts_get(o, "number")->set;
    struct destination d;
    struct err e;

    (void)s;
    if (o->args_count < (has_number ? 2 : 1) || o->args_count > 2 || o->args[0][0] == '\0') {
        session_refuse("usage: copse kept [--state-dir DIR] DEST [[--number N] PATH]");
        return EXIT_OFFLINE_ARGUMENTS;
    }

    int rc = destination_find_state(&d, o->args[0], opts_get(o, "state-dir")->text, &e);

    if (rc == 0)
        rc = show(&d, o, &e);
    destination_close(&d);
    if (rc == 0)
        return EXIT_FINE;
    err_wrap(&e, "%s", o->args[0]);
    return session_fail_text(e.text, EXIT_FAILED);
}
