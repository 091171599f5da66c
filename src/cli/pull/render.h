/* Makes the content of inputs, as a recipe says. Asks no server. */
#pragma once

#include "cli/common/session.h"
#include "cli/pull/inputs.h"
#include "cli/pull/recipe.h"

/* What lasts from round to round. Begins zeroed, with these fields set. */
struct renderer {
    const struct recipe *recipe;
    bool watches; /* warnings go to the log once, also without a terminal */
};

struct rendering {
    const struct content *content; /* may borrow from the inputs */
    struct content file;
    struct buf text;
};

/* `inputs` has one item for each key of the recipe. Call rendering_fini in any case. */
enum exit_status render_run(struct renderer *r, const struct inputs *inputs, struct rendering *out,
                            struct err *e) CP_MUST_CHECK;
void rendering_fini(struct rendering *rendering);
void renderer_fini(struct renderer *r);
