/* Makes one document of the inputs of pull or run:
 *
 *     each layer: keys ─► maps, lists and values ─┬─► merge ─► decrypt the values that are left
 *                 documents among them are read ──┘
 *
 * An encrypted document must be decrypted before it can be read. Any other secret waits for the
 * merge, so a machine needs no key for a secret that a later layer replaces. */
#pragma once

#include "cli/inputs/inputs.h"
#include "cli/render/secrets.h"

/* Borrows from the inputs. */
struct layers {
    struct document *result; /* one of the others */
    struct document merged; /* also has the warnings that concern several layers, or missing ones */
    struct document *each;
    size_t count;
};

/* Call layers_fini in any case. */
enum exit_status layers_merge(const struct recipe *recipe, const struct inputs *inputs,
                              struct secrets *secrets, struct layers *out,
                              struct err *e) CP_MUST_CHECK;
void layers_fini(struct layers *layers);

/* Fills the empty `out` with the input of --template: its files are strings, and decrypted. */
enum exit_status layers_read_templates(const struct recipe *recipe, const struct inputs *inputs,
                                       struct secrets *secrets, struct document *out,
                                       struct err *e) CP_MUST_CHECK;
