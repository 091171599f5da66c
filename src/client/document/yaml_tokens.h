/* libyaml splits text into tokens by the rules of YAML 1.1. This refuses the places where that
 * changes a value of YAML 1.2. Pure. */
#pragma once

#include "client/document/document.h"

/* `text` is as a document_reader gets it. Mistakes of syntax are left to the parser. */
bool yaml_tokens_check(struct document *d, struct span text) CP_MUST_CHECK;
