/* options_file: a configuration file: one YAML mapping of keys to plain values; lists of those are
 * joined by commas, and etcd's sections of TLS settings are one mapping deeper. Owns nothing beyond
 * the reading. */
#include "server/serve/options_priv.h"

#include "base/file.h"
#include "base/flags.h"
#include "base/proto/limits.h"
#include "base/spelling.h"

#include <errno.h>
#include <yaml.h>

#define SECTION_MISTAKES 3

struct reading {
    struct options *options;
    const char *path;
    yaml_parser_t parser;
    yaml_event_t event; /* the present one */
    bool seen[OPTIONS_MAX];
    struct err *e;
};

static struct span text_of(const yaml_event_t *event)
{
    return span_make(event->data.scalar.value, event->data.scalar.length);
}

static int refuse(struct reading *r, const char *what, struct span word)
{
    return err_set(r->e, ERR_USAGE, "%s:%zu: %s%s%.*s", r->path, r->event.start_mark.line + 1, what,
                   word.len > 0 ? ": " : "", (int)(word.len < 100 ? word.len : 100),
                   word.len > 0 ? word.ptr : "");
}

static int next(struct reading *r)
{
    yaml_event_delete(&r->event);
    if (yaml_parser_parse(&r->parser, &r->event))
        return 0;
    const char *problem = r->parser.problem != NULL ? r->parser.problem : "cannot be read";
    if (r->parser.error == YAML_READER_ERROR)
        return err_set(r->e, ERR_USAGE, "%s: not UTF-8 text: %s", r->path, problem);
    return err_set(r->e, ERR_USAGE, "%s:%zu: not YAML: %s", r->path,
                   r->parser.problem_mark.line + 1, problem);
}

/* Takes the next of the names that a row of the table has in files: its section, "" for none, and
 * its key. */
static bool next_name(const char **names, struct span *section, struct span *key)
{
    struct span name = {*names, strcspn(*names, " ")};
    const char *dot = name.len > 0 ? memchr(name.ptr, '.', name.len) : NULL;
    *names += name.len + strspn(*names + name.len, " ");
    *section = span_make(name.ptr, dot != NULL ? (size_t)(dot - name.ptr) : 0);
    *key = dot != NULL ? span_from(name, section->len + 1) : name;
    return name.len > 0;
}

/* The row that KEY means, within SECTION where that is not empty. */
static const struct option_def *find_key(struct span section, struct span key)
{
    struct span own_section, own_key;
    for (size_t i = 0; i < options_count; i++) {
        const char *names = options_table[i].key != NULL ? options_table[i].key : "";
        while (next_name(&names, &own_section, &own_key))
            if (span_eq(own_section, section) && span_eq(own_key, key))
                return &options_table[i];
    }
    return section.len == 0 ? options_find(key) : NULL;
}

/* The section whose name is at most MISTAKES away from KEY, or an empty one. */
static struct span find_section(struct span key, unsigned mistakes)
{
    struct span section, ignored;
    for (size_t i = 0; i < options_count; i++) {
        const char *names = options_table[i].key != NULL ? options_table[i].key : "";
        while (next_name(&names, &section, &ignored))
            if (section.len > 0 && spelling_distance(key, section) <= mistakes)
                return section;
    }
    return SPAN("");
}

/* ~, null, and nothing at all: as if the key were not there. */
static bool is_null(const yaml_event_t *event)
{
    struct span text = text_of(event);
    return event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           (text.len == 0 || span_eq(text, SPAN("~")) || span_eq(text, SPAN("null")));
}

/* Leaves the value's last event as the present one. */
static int read_value(struct reading *r, struct span key, struct buf *value, bool *null)
{
    *null = false;
    if (r->event.type == YAML_SCALAR_EVENT) {
        *null = is_null(&r->event);
        buf_span(value, text_of(&r->event));
    } else if (r->event.type == YAML_SEQUENCE_START_EVENT) {
        for (bool first = true;; first = false) {
            int rv = next(r);
            if (rv != 0)
                return rv;
            if (r->event.type == YAML_SEQUENCE_END_EVENT)
                break;
            if (r->event.type != YAML_SCALAR_EVENT)
                return refuse(r, "a list of plain values is expected for", key);
            if (!first)
                buf_char(value, ',');
            buf_span(value, text_of(&r->event));
        }
    } else {
        return refuse(r, "a plain value or a list of them is expected for", key);
    }
    if (value->len > 0 && memchr(value->ptr, '\0', value->len) != NULL)
        return refuse(r, "a value must not have a NUL in it", key);
    return 0;
}

static int unknown_name(struct reading *r, struct span key)
{
    char hint[OPTIONS_HINT_BYTES];
    struct span section = find_section(key, SECTION_MISTAKES);
    options_hint(hint, key, "");
    if (section.len > 0)
        snprintf(hint, sizeof(hint), "; did you mean %.*s?", (int)section.len, section.ptr);
    return err_set(r->e, ERR_USAGE, "%s:%zu: no setting has this name: %.*s%s", r->path,
                   r->event.start_mark.line + 1, (int)(key.len < 100 ? key.len : 100), key.ptr,
                   hint);
}

static int set(struct reading *r, struct span section, struct span key)
{
    struct buf value = {0};
    bool null;
    const struct option_def *d = find_key(section, key), *flag = options_find(key);
    if (d == NULL && flag != NULL) { /* in the wrong section: etcd skips it; so do we, and warn */
        r->options->misplaced[flag - options_table] = true;
        int rv = read_value(r, key, &value, &null);
        buf_fini(&value);
        return rv;
    }
    if (d == NULL || d->group == GROUP_PROGRAM)
        return unknown_name(r, key);
    if (r->seen[d - options_table])
        return refuse(r, "set twice", key);
    r->seen[d - options_table] = true;
    char spoken[ERR_TEXT_BYTES / 2];
    snprintf(spoken, sizeof(spoken), "%s:%zu: %s", r->path, r->event.start_mark.line + 1, d->flag);
    int rv = read_value(r, key, &value, &null);
    const char *text = buf_cstr(&value);
    if (rv == 0 && !null)
        rv = options_set(r->options, d, d->type == OPTION_BOOL ? flags_plain_bool(text) : text,
                         FROM_FILE, spoken, r->e);
    buf_fini(&value);
    return rv;
}

/* From the event behind the mapping's start up to its end. */
static int read_mapping(struct reading *r, struct span section)
{
    for (;;) {
        int rv = next(r);
        if (rv != 0 || r->event.type == YAML_MAPPING_END_EVENT)
            return rv;
        if (r->event.type != YAML_SCALAR_EVENT)
            return refuse(r, "the name of a setting is expected", SPAN(""));
        struct buf key = {0};
        buf_span(&key, text_of(&r->event));
        rv = next(r);
        if (rv == 0 && section.len == 0 && r->event.type == YAML_MAPPING_START_EVENT &&
            find_section(buf_as_span(&key), 0).len > 0)
            rv = read_mapping(r, buf_as_span(&key));
        else if (rv == 0)
            rv = set(r, section, buf_as_span(&key));
        buf_fini(&key);
        if (rv != 0)
            return rv;
    }
}

/* Nothing, or one document that is one mapping. */
static int read_document(struct reading *r)
{
    int rv;
    do {
        rv = next(r);
        if (rv != 0 || r->event.type == YAML_STREAM_END_EVENT)
            return rv;
    } while (r->event.type != YAML_DOCUMENT_START_EVENT);
    rv = next(r);
    if (rv != 0 || (r->event.type == YAML_SCALAR_EVENT && is_null(&r->event)))
        return rv;
    if (r->event.type != YAML_MAPPING_START_EVENT)
        return refuse(r, "settings as \"name: value\" are expected", SPAN(""));
    rv = read_mapping(r, SPAN(""));
    while (rv == 0 && r->event.type != YAML_STREAM_END_EVENT) {
        rv = next(r);
        if (rv == 0 && r->event.type == YAML_DOCUMENT_START_EVENT)
            rv = refuse(r, "the file must contain only one document", SPAN(""));
    }
    return rv;
}

static int read_bytes(const char *path, struct buf *b, struct err *e)
{
    int rv = file_read(path, LIMIT_CONFIG_BYTES, b);
    if (rv == -EFBIG)
        return err_set(e, ERR_USAGE, "--config-file %s: larger than %d bytes", path,
                       LIMIT_CONFIG_BYTES);
    return rv == 0 ? 0 : err_set(e, ERR_USAGE, "--config-file %s: %s", path, strerror(-rv));
}

int options_read_file(struct options *o, const char *path, struct err *e)
{
    struct reading r = {.options = o, .path = path, .e = e};
    struct buf text = {0};
    int rv = read_bytes(path, &text, e);
    if (rv == 0 && !yaml_parser_initialize(&r.parser))
        rv = err_set(e, ERR_USAGE, "--config-file %s: out of memory", path);
    else if (rv == 0) {
        yaml_parser_set_input_string(&r.parser, (const unsigned char *)text.ptr, text.len);
        rv = read_document(&r);
        yaml_event_delete(&r.event);
        yaml_parser_delete(&r.parser);
    }
    buf_fini(&text);
    return rv;
}

const char *options_yaml_version(void)
{
    return yaml_get_version_string();
}
