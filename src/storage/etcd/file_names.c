#include "storage/etcd/file_names.h"

#include "base/hex.h"
#include "base/mem.h"
#include "storage/disk/diskio.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS 16

struct listing {
    struct file_names *names;
    const char *suffix;
};

static int on_name(void *arg, const char *text)
{
    const struct listing *l = arg;
    struct file_name name;
    int n = snprintf(name.text, sizeof(name.text), "%s", text);
    if (n != (int)(2 * DIGITS + 1 + strlen(l->suffix)) || text[DIGITS] != '-' ||
        !hex_fixed(text, DIGITS, &name.first) ||
        !hex_fixed(text + DIGITS + 1, DIGITS, &name.second) ||
        strcmp(text + 2 * DIGITS + 1, l->suffix) != 0)
        return 0;
    l->names->v = mem_realloc(l->names->v, (l->names->n + 1) * sizeof(name));
    l->names->v[l->names->n++] = name;
    return 0;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(((const struct file_name *)a)->text, ((const struct file_name *)b)->text);
}

int file_names_read(struct file_names *names, const char *dir, const char *suffix, struct err *e)
{
    struct listing l = {.names = names, .suffix = suffix};
    *names = (struct file_names){.n = 0};
    int rv = diskio_system.list(NULL, dir, on_name, &l);
    if (rv < 0)
        return err_sys(e, -rv, "open %s", dir);
    if (names->n > 0)
        qsort(names->v, names->n, sizeof(*names->v), by_text);
    return 0;
}

void file_names_fini(struct file_names *names)
{
    mem_free(names->v);
    *names = (struct file_names){.n = 0};
}
