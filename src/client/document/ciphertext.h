/* Recognizes what age and sops have encrypted. Pure. */
#pragma once

#include "base/span.h"

#define CIPHERTEXT_SUFFIX     SPAN(".age") /* of a name whose value --decrypt takes in any form */
#define CIPHERTEXT_ARMOR_LINE SPAN("-----BEGIN AGE ENCRYPTED FILE-----")

/* Returns the text without the byte order mark and white space at its start. */
struct span ciphertext_skip_blank_lines(struct span text);
/* Whether the text begins with the armor of age, perhaps after blank lines. */
bool ciphertext_is_armored(struct span text);
/* Whether it is the output of age, with or without armor. */
bool ciphertext_is_of_age(struct span text);
/* Whether it is a single value of a file that sops has encrypted. */
bool ciphertext_is_sops_value(struct span text);
/* Whether it is such a value, or a whole file of them. */
bool ciphertext_is_of_sops(struct span text);
/* Whether age or sops has encrypted it. A text that quotes a value of sops does not count. */
bool ciphertext_is_of_any(struct span text);
