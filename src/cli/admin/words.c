#include "cli/admin/words.h"

#include "base/flags.h"
#include "base/num.h"

#include <string.h>

static size_t find(const struct word_option *options, struct span name)
{
    size_t i = 0;
    while (options[i].name != NULL && !span_eq(span_of(options[i].name), name))
        i++;
    CP_ASSERT(i < WORDS_OPTIONS);
    return i;
}

static int take_option(struct words *w, struct flags *f, struct err *e)
{
    struct span s = f->name;
    if (span_eq(s, SPAN("help")) || span_eq(s, SPAN("h"))) {
        w->help = true;
        return 0;
    }
    size_t at = find(w->options, s);
    if (w->options[at].name == NULL)
        return err_set(e, ERR_USAGE, "there is no option --%.*s", (int)s.len, s.ptr);
    if (w->options[at].value == NULL) {
        bool on = true;
        if (f->value != NULL && !num_bool(span_of(f->value), &on))
            return err_set(e, ERR_USAGE, "--%s takes true or false", w->options[at].name);
        w->values[at] = on ? "true" : NULL;
        return 0;
    }
    if (!flags_take_value(f))
        return err_set(e, ERR_USAGE, "--%s needs a value: %s", w->options[at].name,
                       w->options[at].value);
    w->values[at] = f->value;
    return 0;
}

int words_parse(struct words *w, const struct word_option *options, int arguments, char **argv,
                int argc, struct err *e)
{
    int given = 0;
    *w = (struct words){.options = options};
    for (struct flags f = {.next = argv, .end = argv + argc}; flags_next(&f);) {
        if (f.kind == FLAGS_DASHES)
            continue;
        if (f.kind == FLAGS_FLAG) {
            int rv = take_option(w, &f, e);
            if (rv != 0)
                return rv;
        } else if (given++ < arguments) {
            w->argument = f.word;
        } else {
            return err_set(e, ERR_USAGE, "unexpected argument \"%s\"", f.word);
        }
    }
    return 0;
}

const char *words_get(const struct words *w, const char *name)
{
    size_t at = find(w->options, span_of(name));
    CP_ASSERT(w->options[at].name != NULL);
    return w->values[at];
}

int words_u64(const struct words *w, const char *name, uint64_t *out, struct err *e)
{
    const char *value = words_get(w, name);
    if (value == NULL || num_u64(span_of(value), out))
        return 0;
    return err_set(e, ERR_USAGE, "--%s=%s: it takes a whole number", name, value);
}
