/* name_list: names for a message to the user: how many there are, and the first ten of them. */
#pragma once

#include "base/buf.h"

struct name_list {
    size_t n;
    struct buf text; /* "/a, /b, …" */
};

/* A long name is cut, and what a terminal could take for a command is replaced. */
void name_list_add(struct name_list *l, struct span name);
static inline void name_list_clear(struct name_list *l)
{
    l->n = 0;
    buf_clear(&l->text);
}
static inline void name_list_fini(struct name_list *l)
{
    buf_fini(&l->text);
}
