/* serve: the server from flags to exit: one ladder up, one down. */
#pragma once

#include "base/err.h"

/* How the status for systemd begins while the log is full or its files are gone. `copse service`
 * reads it, also from a server of an earlier release, so the words must stay. */
#define SERVE_STATUS_LOG_FULL "serving without disk space for the write-ahead log"

/* PROGRAM is the name under which it was started, and the flags begin at argv[1]. The exit code is
 * 0 after a clean stop, 1 when it could not start, 2 for wrong flags. */
CP_NORETURN void serve_main(const char *program, int argc, char **argv);
/* Starts as with --force-new-cluster, and stops as soon as the other members are removed. The
 * process must exit afterwards. */
int serve_force_once(int argc, char **argv, struct err *e) CP_MUST_CHECK;
