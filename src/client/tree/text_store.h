/* text_store: many short texts, which are freed together. A zeroed struct is an empty one. */
#pragma once

#include "base/span.h"

struct text_block;

struct text_store {
    struct text_block *newest;
};

/* Copies A and, behind it, B; the copy stays where it is until text_store_fini. */
const char *text_store_add(struct text_store *s, struct span a, struct span b);
/* The same for one text. */
struct span text_store_keep(struct text_store *s, struct span text);
void text_store_fini(struct text_store *s);
