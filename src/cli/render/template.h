/* Renders the files of --template with j2, jq or the command of --render.
 *
 * They are written to a private directory below $TMPDIR, where the programs run, and which is
 * removed afterwards. A secret gets there only if it is a template, or is for inclusion. */
#pragma once

#include "cli/common/session.h"
#include "cli/document/document.h"
#include "cli/render/recipe.h"

/* Whether the name ends in .j2 or .jq. */
bool template_has_suffix(struct span name);
/* `templates` is one file or a map of them, and each gets `json` as its input. Adds the result to
 * the empty `out`, which borrows from `templates`. */
enum exit_status template_render(const struct recipe *recipe, const struct document_node *templates,
                                 struct span json, struct document *out,
                                 struct err *e) CP_MUST_CHECK;
/* The same for --render without --template: the result is one file. */
enum exit_status template_render_command(const struct recipe *recipe, struct span json,
                                         struct buf *out, struct err *e) CP_MUST_CHECK;
