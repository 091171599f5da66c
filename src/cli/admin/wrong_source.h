/* Recognizes the usual mistakes in what restore, verify and backup are given to read. */
#pragma once

#include "base/err.h"
#include "base/span.h"

#include <sys/types.h>

/* Returns the program that has compressed a file that begins with `start`, or NULL. */
const char *wrong_source_packer(struct span start);
/* Refuses a pipe or a compressed file, which may well hold a sound backup. `mode` is from stat. */
int wrong_source_refuse_packed(const char *path, mode_t mode, struct err *e) CP_MUST_CHECK;
/* Returns ERR_FOREIGN if `path` is only a part of a data directory: its "member", "snap" or "wal",
 * or a single file of etcd. The message names the directory to give. */
int wrong_source_refuse_part(const char *path, struct err *e) CP_MUST_CHECK;

/* `e` says why the backup file at `path` could not be loaded. Replaces its text if the file was
 * changed by an editor or a transfer in text mode. */
void wrong_source_explain_edit(const char *path, struct err *e);
