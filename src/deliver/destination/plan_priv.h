/* What the parts of a plan share. */
#pragma once

#include "deliver/destination/plan.h"

/* The base that the key of the step gives, but without `writable`. */
struct base plan_base_of_key(const struct round_plan *plan, const struct round_step *step);
/* Completes the base of a step that has its action. */
void plan_complete_base(const struct round_plan *plan, struct round_step *step);
/* Sets the rights of a step that has its target, and `top_stays`. Returns whether the file in place
 * has them. */
bool plan_choose_rights(struct round_plan *plan, struct round_step *step);
/* Returns `mode`, closed as far as the key or --mode ask of an edited file. */
mode_t plan_close_edit(const struct round_plan *plan, const struct round_step *step, mode_t mode);
