/* founding_id: the file that keeps a member's founding id (cluster/engine/guards/founding.h). It is
 * called DATA-DIR/member/restore-id, because earlier versions wrote it only for a restore. */
#pragma once

#include "base/err.h"

#include <stdint.h>

/* MEMBER_DIR is, or becomes, DATA-DIR/member. The id is durable when this returns 0. */
int founding_id_write(const char *member_dir, uint64_t id, struct err *e) CP_MUST_CHECK;
/* Returns 0 if there is none. */
uint64_t founding_id_read(const char *data_dir);
/* A missing file is no error. */
int founding_id_remove(const char *data_dir, struct err *e) CP_MUST_CHECK;
