/* Runs systemctl, which is the only way in which these commands talk to systemd. */
#pragma once

#include "service/tool.h"

#define SYSTEMCTL(output, e, ...) TOOL_RUN(output, e, "systemctl", __VA_ARGS__)

/* Returns the first value of NAME in the output of `systemctl show`, or an empty span. */
struct span systemctl_property(const struct buf *shown, const char *name);
bool systemctl_property_is(const struct buf *shown, const char *name, const char *value);
