/* Runs systemctl, which is the only way in which these commands talk to systemd. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

/* WORDS ends with NULL. OUTPUT may be NULL. The error has the last line that systemctl printed. */
int systemctl_run(const char *const *words, struct buf *output, struct err *e) CP_MUST_CHECK;
#define SYSTEMCTL(output, e, ...)                                                                  \
    systemctl_run((const char *const[]){"systemctl", __VA_ARGS__, NULL}, (output), (e))

/* Returns the first value of NAME in the output of `systemctl show`, or an empty span. */
struct span systemctl_property(const struct buf *shown, const char *name);
bool systemctl_property_is(const struct buf *shown, const char *name, const char *value);
