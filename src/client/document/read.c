#include "client/document/read.h"

#include "base/json/jsonw.h"
#include "base/saved_text.h"

static const struct format {
    const char *name, *suffix;
    document_reader *read;
} formats[] = {
    {"json", ".json", document_read_json},
    {"yaml", ".yaml", document_read_yaml},
    {"yaml", ".yml", document_read_yaml},
    {"env", ".env", document_read_env},
};

document_reader *document_reader_named(const char *format)
{
    for (const struct format *f = formats; f < formats + CP_COUNT(formats); f++) {
        if (strcmp(format, f->name) == 0)
            return f->read;
    }
    return NULL;
}

document_reader *document_reader_for(struct span name)
{
    for (const struct format *f = formats; f < formats + CP_COUNT(formats); f++) {
        size_t bytes = strlen(f->suffix);

        if (name.len >= bytes && span_eq_nocase(span_from(name, name.len - bytes), f->suffix))
            return f->read;
    }
    return NULL;
}

static bool prepare(struct document *d, struct buf *text)
{
    d->place.line = 0;
    if (text->len > DOCUMENT_BYTES_MAX)
        return document_refuse_size(d);
    d->place.line = 1;
    if (!saved_text_clean(text))
        return document_refuse(d, SAVED_TEXT_DAMAGED);
    if (text->len == 0 || text->ptr[text->len - 1] != '\n')
        buf_char(text, '\n');
    (void)buf_cstr(text);
    for (struct span rest = buf_as_span(text); rest.len > 0; d->place.line++) {
        struct span line = span_cut(&rest, '\n');

        if (!jsonw_is_utf8(line) || memchr(line.ptr, '\0', line.len) != NULL)
            return document_refuse(d, "this is not UTF-8 text; convert it");
    }
    d->place.line = 1;
    return true;
}

bool document_read(struct document *d, document_reader *read, struct span name, struct span text)
{
    SCOPED(buf) clean = {0};
    size_t first = d->count;

    buf_span(&clean, text);
    if (!prepare(d, &clean) || !read(d, name, buf_as_span(&clean)))
        return false;
    for (size_t i = first; i < d->count; i++) {
        if (d->nodes[i].kind == DOCUMENT_MAP && !document_check_names(d, &d->nodes[i]))
            return false;
    }
    return true;
}

bool document_check(struct document *d, document_reader *read, struct span text, bool allows_empty)
{
    SCOPED(document) parsed = {.place = d->place, .is_layer = true};
    bool good = document_read(&parsed, read, SPAN(""), text);

    if (!good)
        buf_span(&d->error, buf_as_span(&parsed.error));
    else if (!allows_empty && !document_has_values(parsed.nodes))
        good = document_refuse(d, "it has no values");
    else
        buf_span(&d->warnings, buf_as_span(&parsed.warnings));
    return good;
}
