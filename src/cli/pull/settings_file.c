/* pull --config-file: see settings_file.h. */
#include "cli/pull/settings_file.h"

#include "base/file.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "base/spelling.h"
#include "cli/document/read.h"

#include <errno.h>

static const char *const arguments[] = {"key", "dest"};

static void consider(struct span name, const char *known, const char **nearest, unsigned *least)
{
    unsigned distance = spelling_distance(name, span_of(known));

    if (distance < *least) {
        *least = distance;
        *nearest = known;
    }
}

static bool refuse_name(struct settings_file *file, struct span name)
{
    const char *nearest = NULL;
    unsigned least = SPELLING_BYTES;
    struct buf hint = {0};

    for (size_t i = 0; i < CP_COUNT(arguments); i++)
        consider(name, arguments[i], &nearest, &least);
    for (size_t i = 0; i < file->own.count; i++)
        consider(name, file->own.defs[i].name, &nearest, &least);
    for (size_t i = 0; i < file->global.count; i++)
        consider(name, file->global.defs[i].name, &nearest, &least);
    if (spelling_is_near(name, least))
        buf_printf(&hint, "; did you mean %s?", nearest);
    else
        buf_lit(&hint, "; `copse help pull` lists the options");
    document_refuse_text(&file->document, "unknown name ", name, buf_cstr(&hint));
    buf_fini(&hint);
    return false;
}

/* Returns NULL, with the error set, unless the node is one value. */
static const char *text_of(struct document *d, struct span name, const struct document_node *node)
{
    struct span text = node->text;

    if (document_is_container(node))
        document_refuse_text(d, "", name, " takes one value; put quotes around [ and {");
    else if (node->kind == DOCUMENT_NULL || text.len == 0)
        document_refuse_text(d, "", name, " is empty");
    else if (memchr(text.ptr, '\0', text.len) != NULL)
        document_refuse_text(d, "", name, " has a NUL");
    else
        return text_store_add(&d->texts, text, span_make("", 1));
    return NULL;
}

static bool take_value(struct document *d, struct opts *o, const struct opt_def *def,
                       const struct document_node *node)
{
    const char *text = text_of(d, span_of(def->name), node);
    struct buf why = {0};
    bool is_taken = text != NULL &&
                    (opts_set(o, def, text, &why) == 0 || document_refuse(d, "%s", buf_cstr(&why)));

    buf_fini(&why);
    return is_taken;
}

static bool take_option(struct settings_file *file, const struct document_node *node)
{
    struct document *d = &file->document;
    struct opts *o = opts_find(&file->own, node->name) != NULL ? &file->own : &file->global;
    const struct opt_def *def = opts_find(o, node->name);

    if (def == NULL)
        return refuse_name(file, node->name);
    if (strcmp(def->name, "config-file") == 0)
        return document_refuse(d, "a file of settings cannot name another one");
    if (opts_get(o, def->name)->set) /* the command line wins */
        return true;
    if (def->kind != OPT_LIST || node->kind != DOCUMENT_LIST)
        return take_value(d, o, def, node);
    DOCUMENT_EACH (item, node) {
        d->place = item->place;
        if (!take_value(d, o, def, item))
            return false;
    }
    return true;
}

static bool take_all(struct settings_file *file)
{
    struct document *d = &file->document;
    const char *args[CP_COUNT(arguments)] = {NULL};

    if (d->nodes->kind != DOCUMENT_MAP)
        return document_refuse(d, "write one NAME: VALUE a line");
    DOCUMENT_EACH (node, d->nodes) {
        size_t i = 0;

        while (i < CP_COUNT(arguments) && !span_eq(node->name, span_of(arguments[i])))
            i++;
        d->place = node->place;
        if (i < CP_COUNT(arguments))
            args[i] = text_of(d, node->name, node);
        if (i < CP_COUNT(arguments) ? args[i] == NULL : !take_option(file, node))
            return false;
    }
    if (file->own.args_count > 0)
        return true;
    d->place.line = 0;
    if (args[0] == NULL || args[1] == NULL)
        return document_refuse(d, "%s is missing", arguments[args[0] != NULL]);
    mem_free(file->own.args);
    file->own.args = mem_dup(args, sizeof(args));
    file->own.args_count = CP_COUNT(args);
    return true;
}

int settings_file_read(struct settings_file *out, const struct opts *global, const struct opts *own,
                       struct err *e)
{
    const char *path = opts_get(own, "config-file")->text;

    *out = (struct settings_file){.global = opts_copy(global), .own = opts_copy(own)};
    if (path == NULL)
        return 0;

    int rc = file_read(path, LIMIT_CONFIG_BYTES, &out->text);

    if (rc == -EFBIG)
        return err_set(e, rc, "--config-file %s: larger than %d bytes", path, LIMIT_CONFIG_BYTES);
    if (rc != 0)
        return err_sys(e, -rc, "--config-file %s", path);
    out->document.place.origin = span_of(path);
    if (document_read(&out->document, document_read_yaml, SPAN(""), buf_as_span(&out->text)) &&
        take_all(out))
        return 0;
    return err_set(e, ERR_USAGE, "%s", buf_cstr(&out->document.error));
}

void settings_file_fini(struct settings_file *file)
{
    opts_fini(&file->global);
    opts_fini(&file->own);
    document_fini(&file->document);
    buf_fini(&file->text);
}
