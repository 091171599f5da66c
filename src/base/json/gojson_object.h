/* Reads a JSON object into variables, by a table of its fields. As in Go, unknown fields are
 * skipped, and a field that is missing or null leaves its variable unchanged.
 *
 * Decoded strings are kept in a buffer of the caller, `strings`. They do not move, provided that no
 * part of the text is read twice. */
#pragma once

#include "base/json/gojson_walk.h"

/* A row without a name ends the table. */
struct gojson_field {
    const char *name;
    bool *given; /* optional: becomes true if the field has a value */
    /* One of these: */
    uint64_t *number;
    bool *flag;
    struct span *text;
    struct gojson_walk *list; /* ready for gojson_next_item */
    const struct gojson_field *object;
};

/* Empties `strings`, and reads all of `json` into `to`, whose name is not used. Returns false if it
 * is no JSON, or if a value has the wrong type; the other values are read nevertheless. */
bool gojson_parse(struct span json, struct gojson_field to, struct buf *strings) CP_MUST_CHECK;
/* Reads the item ahead in a list of that text. An item must not be null. */
bool gojson_read(struct gojson_walk *w, struct gojson_field to, struct buf *strings) CP_MUST_CHECK;
