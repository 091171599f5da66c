/* fence: COPSE_FENCE, the locks that writes depend on. base/proto/fence_line.h has its form. */
#pragma once

#include "base/buf.h"
#include "base/check.h"
#include "client/httpc/fail.h"

#include <stdbool.h>
#include <stdint.h>

struct span fence_text(void);
bool fence_is_set(void);
/* Whether a write has failed because one of the locks is no longer held. */
bool fence_is_lost(const struct fail *f);
/* Adds a lock to the environment. */
void fence_add(struct span key, uint64_t created_index);
/* 0 if each line names a lock, or ERR_USAGE with the reason in WHY. */
int fence_check(struct buf *why) CP_MUST_CHECK;
