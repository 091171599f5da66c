/* Makes the content of inputs: see render.h. */
#include "cli/render/render.h"

#include "base/hash.h"
#include "base/json/jsonw.h"
#include "base/mem.h"
#include "cli/render/nested_json.h"
#include "cli/render/template.h"
#include "cli/render/variables.h"

#include <stdio.h>
#include <unistd.h>

#define WARNINGS_MAX 1000 /* of one process */

/* ---- warnings ---- */

/* Output without a terminal would make cron send mail. */
static void show_warnings(struct renderer *r, struct document *d)
{
    if (r->is_quiet || (!r->watches && isatty(STDERR_FILENO) == 0))
        return;
    for (struct span rest = buf_as_span(&d->warnings); rest.len > 0;) {
        struct span line = span_cut(&rest, '\n');
        uint64_t hash = hash_bytes(line);

        if (r->warned.len == WARNINGS_MAX * sizeof(hash) ||
            (r->warned.len > 0 &&
             memmem(r->warned.ptr, r->warned.len, &hash, sizeof(hash)) != NULL))
            continue;
        buf_add(&r->warned, &hash, sizeof(hash));
        fprintf(stderr, "Warning: %.*s\n", (int)line.len, line.ptr);
    }
}

static bool is_rendered(const struct recipe *recipe)
{
    return recipe->has_template || recipe->render != NULL;
}

/* What the reader of the result may take otherwise than it is meant; or NULL. */
static const char *find_doubt(const struct recipe *recipe, const struct document_node *node)
{
    if (recipe->format == RECIPE_ENV && !jsonw_is_utf8(node->text))
        return "the value is not UTF-8, so systemd loads no variable from this file; deliver the "
               "value as a file of its own";
    if (!is_rendered(recipe) || (node->place.is_secret && node->place.line == 0))
        return NULL;
    if (node->is_unquoted && span_eq_nocase(node->text, "no"))
        return "no is a string, which a template takes as true; write false, or \"no\" in quotes";
    if (node->is_unquoted && span_eq_nocase(node->text, "off"))
        return "off is a string, which a template takes as true; write false, or \"off\" in quotes";
    if (node->is_unquoted && node->kind == DOCUMENT_STRING && span_eq_nocase(node->text, "false"))
        return "this is a string, which a template takes as true; write false in small letters";
    if (recipe->typing == RECIPE_UNTYPED &&
        (span_eq(node->text, SPAN("false")) || span_eq(node->text, SPAN("null"))))
        return "--render gets false and null as strings, which count as true; add --typed, or "
               "--typed=false if that is meant";
    return NULL;
}

static void warn_of_values(struct renderer *r, struct document *d)
{
    for (size_t i = 0; i < d->count; i++) {
        const char *doubt = find_doubt(r->recipe, &d->nodes[i]);

        if (doubt == NULL)
            continue;
        d->place = d->nodes[i].place;
        d->place.is_secret = d->place.is_secret && d->place.line > 0;
        document_warn(d, doubt);
        if (r->recipe->format == RECIPE_JSON && r->recipe->typing == RECIPE_UNTYPED)
            break; /* one option mends them all */
    }
    show_warnings(r, d);
}

/* ---- the steps ---- */

enum exit_status render_merge(struct renderer *r, const struct inputs *inputs, struct layers *out,
                              struct err *e)
{
    enum exit_status status = layers_merge(r->recipe, inputs, &r->secrets, out, e);

    for (size_t i = 0; i < out->count; i++)
        show_warnings(r, &out->each[i]);
    show_warnings(r, &out->merged);
    return status;
}

static int format(const struct recipe *recipe, const struct document_node *top, struct buf *text,
                  struct err *e)
{
    struct variables variables;

    if (recipe->format == RECIPE_JSON)
        return nested_json_write(top, is_rendered(recipe), text, e);

    int rc = variables_from(top, recipe->upcase, &variables, e);

    if (rc == 0)
        variables_write(&variables, text);
    variables_fini(&variables);
    return rc;
}

static void set_content(struct rendering *out, const struct document_node *top, struct span key)
{
    out->content = out->nodes = content_from_document(top, key, &out->keys);
}

static enum exit_status render_templates(struct renderer *r, const struct inputs *inputs,
                                         struct rendering *out, struct err *e)
{
    enum exit_status status =
        layers_read_templates(r->recipe, inputs, &r->secrets, &out->templates, e);

    if (status == EXIT_FINE)
        status = template_render(r->recipe, out->templates.nodes, buf_as_span(&out->text),
                                 &out->rendered, e);
    if (status == EXIT_FINE)
        set_content(out, out->rendered.nodes, inputs->items[r->recipe->template].key);
    return status;
}

static enum exit_status render_text(struct renderer *r, const struct inputs *inputs,
                                    struct rendering *out, struct err *e)
{
    enum exit_status status = EXIT_FINE;

    if (format(r->recipe, out->layers.result->nodes, &out->text, e) != 0)
        return EXIT_ARGUMENTS;
    warn_of_values(r, out->layers.result);
    if (r->recipe->has_template)
        return render_templates(r, inputs, out, e);
    if (r->recipe->render != NULL) {
        struct buf json = out->text;

        out->text = (struct buf){0};
        status = template_render_command(r->recipe, buf_as_span(&json), &out->text, e);
        buf_fini(&json);
    }
    set_content(out, &(struct document_node){.text = buf_as_span(&out->text), .count = 1},
                inputs->items[0].key);
    return status;
}

enum exit_status render_run(struct renderer *r, const struct inputs *inputs, struct rendering *out,
                            struct err *e)
{
    *out = (struct rendering){0};

    enum exit_status status = render_merge(r, inputs, &out->layers, e);

    if (status == EXIT_FINE && r->recipe->format == RECIPE_FILES)
        set_content(out, out->layers.result->nodes, inputs->items[0].key);
    else if (status == EXIT_FINE)
        status = render_text(r, inputs, out, e);
    if (status == EXIT_FINE)
        secrets_end_round(&r->secrets);
    return status;
}

void rendering_fini(struct rendering *rendering)
{
    mem_free(rendering->nodes);
    text_store_fini(&rendering->keys);
    layers_fini(&rendering->layers);
    document_fini(&rendering->templates);
    document_fini(&rendering->rendered);
    buf_fini(&rendering->text);
}

void renderer_fini(struct renderer *r)
{
    secrets_fini(&r->secrets);
    buf_fini(&r->warned);
}
