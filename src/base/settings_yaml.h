/* Reads the YAML of a server's settings, for the server and for copse init. It is one mapping of
 * names to values or lists of values. etcd's sections, such as peer-transport-security, are one
 * mapping deeper. The caller judges the names and the values. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define SETTINGS_YAML_MAX 1000 /* settings in one file */

enum yaml_setting_kind {
    YAML_SETTING_VALUE,
    YAML_SETTING_NULL,    /* ~, null or nothing, which is as if the name were not there */
    YAML_SETTING_SECTION, /* the settings in it follow */
};

struct yaml_setting {
    enum yaml_setting_kind kind;
    struct buf section; /* empty outside of a section */
    struct buf name;
    struct buf value; /* has no NUL; a list is joined by commas */
    size_t line;      /* where the value begins, from 1 */
    size_t column;    /* of the name, from 0 */
    /* Offsets in the text. They are right only for UTF-8. */
    size_t name_start, name_end, value_end;
};

struct settings_yaml {
    struct yaml_setting *settings; /* in the order of the file */
    size_t n;
    bool is_flow; /* the mapping is in braces, as in JSON */
    size_t end;   /* the offset at which the mapping ends */
};

/* Returns ERR_USAGE with `path`, the line and the reason. `out` then has the settings before the
 * mistake, so call settings_yaml_fini in any case. */
int settings_yaml_read(struct settings_yaml *out, const char *path, struct span text,
                       struct err *e) CP_MUST_CHECK;
/* Completes `e` with advice for a value on that line that may lack quotes. Returns ERR_USAGE. */
int settings_yaml_add_hint(struct span text, size_t line, struct err *e);
/* Returns NULL if the file lacks this setting. */
const struct yaml_setting *settings_yaml_find(const struct settings_yaml *file, struct span section,
                                              struct span name);
void settings_yaml_fini(struct settings_yaml *file);
