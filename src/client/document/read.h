/* Reads JSON, YAML and .env text into a document. Pure. */
#pragma once

#include "client/document/document.h"

/* The reader of one format. It is for document_read, which prepares the text: that is UTF-8
 * without NUL, ends with a line end, and has a NUL after that. */
typedef bool document_reader(struct document *d, struct span name, struct span text);
document_reader document_read_json, document_read_yaml, document_read_env;

/* The reader for "json", "yaml" or "env"; else NULL. */
document_reader *document_reader_named(const char *format);
/* The reader for a name that ends in .json, .yaml, .yml or .env, in any case; else NULL. */
document_reader *document_reader_for(struct span name);

/* Adds one value under `name`; in an empty document it is the top, `d->nodes`. A text with only
 * comments is an empty map. `text` is as the user has saved it, and is not borrowed. Set
 * `d->place.origin` first. */
bool document_read(struct document *d, document_reader *read, struct span name,
                   struct span text) CP_MUST_CHECK;
/* Checks a text that is to be stored whole: it must be readable, and have values unless
 * `allows_empty`. Only the error and the warnings of `d` change. Set `d->place.origin` first. */
bool document_check(struct document *d, document_reader *read, struct span text,
                    bool allows_empty) CP_MUST_CHECK;
