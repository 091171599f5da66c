/* What the parts of a delivery share. */
#pragma once

#include "deliver/destination/delivery.h"

/* Fails if the path `dest` suggests a file and the content is a directory, or the reverse. */
int delivery_check_dest(const char *dest, const struct tree_node *content,
                        struct err *e) CP_MUST_CHECK;
/* Fails if a check of the staged files would read the files in place. */
int delivery_check_includes(const struct delivery *d, const struct round_plan *plan,
                            struct err *e) CP_MUST_CHECK;

/* Appends the first few of the `paths`, which each end with a NUL. */
void delivery_name_some(struct buf *out, struct span paths);
/* Warns of the options that do nothing for the content, or do not suit the destination. */
void delivery_warn_of_options(struct delivery *d, const struct round_plan *plan);
/* Warns that the directory was changed file by file. */
void delivery_warn_of_steps(struct delivery *d, const struct round_change *change);
/* If it `tells`, it warns of the added files, unless they are the same as before. */
void delivery_name_added(struct delivery *d, bool tells);
