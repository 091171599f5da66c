/* A directory as one nested JSON object of names and values, in the bytes that pull --format json
 * writes. Hidden keys are included, but not those of jobs, and a directory with the names 0 to n is
 * a list. The version that holds the directory must stay pinned until the last piece. */
#pragma once

#include "base/buf.h"
#include "data/store/read.h"

struct render_object;

/* JSON can hold only UTF-8. Returns false if a name or value below `dir` is something else, and
 * then appends the path from `dir` to that key, such as /db/password. */
bool render_object_is_possible(const struct node *dir, struct buf *path);

/* `dir` must have passed render_object_is_possible. */
struct render_object *render_object_new(const struct node *dir);
/* As render_get_more. */
bool render_object_more(struct render_object *o, struct buf *b, size_t max);
/* NULL is fine. */
void render_object_free(struct render_object *o);
