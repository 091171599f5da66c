/* restore_id: DATA-DIR/member/restore-id, a hash of the state that the directory was restored with.
 * Members of one cluster that have different ones would answer differently for ever. */
#pragma once

#include "base/err.h"

#include <stdint.h>

/* MEMBER_DIR: the directory that becomes DATA-DIR/member. Durable on 0. */
int restore_id_write(const char *member_dir, uint64_t id, struct err *e) CP_MUST_CHECK;
/* 0: the directory was not restored, or by a version that did not note it. */
uint64_t restore_id_read(const char *data_dir);
