/* Changes one setting in the text of a copse.yaml, and keeps its layout and comments. Pure.
 * A text that settings_yaml_read refuses, or in which it finds no setting, stays as it is. */
#pragma once

#include "base/buf.h"

/* Replaces the value, or adds the setting at the end. `section` is empty, except in a file that
 * init has laid out, where the settings of one section must be added one after another. */
void yaml_edit_set(struct buf *text, struct span section, struct span name, struct span value);
/* Deletes the line of this setting from a file that init has laid out. */
void yaml_edit_delete(struct buf *text, struct span name);
