#include "service/systemctl.h"

#include "client/program/program.h"

#include <errno.h>

#define OUTPUT_MAX_BYTES ((size_t)1 << 20)

/* In a process group of its own, systemctl does not get the Ctrl-C that we may be ignoring. */
int systemctl_run(const char *const *words, struct buf *output, struct err *e)
{
    struct buf unused = {0}, last_line = {0};
    const struct program systemctl = {.command = words,
                                      .input = PROGRAM_NO_INPUT,
                                      .has_own_group = true,
                                      .output = output != NULL ? output : &unused,
                                      .output_max_bytes = OUTPUT_MAX_BYTES,
                                      .last_line = &last_line,
                                      .is_quiet = true};
    int status = 0, rv = 0;
    int errnum = program_run(&systemctl, &status);

    if (errnum != 0)
        rv = err_sys(e, errnum, "run systemctl %s", words[1]);
    else if (status != 0)
        rv = err_set(e, -EIO, "systemctl %s has failed: %s", words[1], buf_cstr(&last_line));
    buf_fini(&unused);
    buf_fini(&last_line);
    return rv;
}

struct span systemctl_property(const struct buf *shown, const char *name)
{
    for (struct span rest = buf_as_span(shown); rest.len > 0;) {
        struct span value = span_cut(&rest, '\n');

        if (span_eq(span_cut(&value, '='), span_of(name)))
            return value;
    }
    return SPAN("");
}

bool systemctl_property_is(const struct buf *shown, const char *name, const char *value)
{
    return span_eq(systemctl_property(shown, name), span_of(value));
}
