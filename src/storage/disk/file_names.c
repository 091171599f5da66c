#include "storage/disk/file_names.h"

#include "base/hex.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS 16

char *file_name_path(const char *dir, struct file_name name, const char *suffix)
{
    return mem_printf("%s/%016" PRIx64 "-%016" PRIx64 "%s", dir, name.first, name.second, suffix);
}

bool file_name_parse(const char *text, const char *suffix, struct file_name *out)
{
    return hex_fixed(text, DIGITS, &out->first) && text[DIGITS] == '-' &&
           hex_fixed(text + DIGITS + 1, DIGITS, &out->second) &&
           strcmp(text + DIGITS + 1 + DIGITS, suffix) == 0;
}

struct listing {
    struct file_names *names;
    const char *suffix;
};

static int on_name(void *arg, const char *text)
{
    const struct listing *l = arg;
    struct file_name name;

    if (file_name_parse(text, l->suffix, &name)) {
        l->names->v = mem_grow(l->names->v, l->names->n, sizeof(name));
        l->names->v[l->names->n++] = name;
    }
    return 0;
}

static int by_numbers(const void *a, const void *b)
{
    const struct file_name *x = a, *y = b;

    if (x->first != y->first)
        return x->first < y->first ? -1 : 1;
    return (x->second > y->second) - (x->second < y->second);
}

int file_names_read(struct file_names *out, const struct diskio *io, const char *dir,
                    const char *suffix)
{
    *out = (struct file_names){0};
    int rv = io->list(io->ctx, dir, on_name, &(struct listing){out, suffix});

    if (out->n > 0)
        qsort(out->v, out->n, sizeof(*out->v), by_numbers);
    return rv;
}
