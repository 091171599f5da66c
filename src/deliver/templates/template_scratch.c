/* Writes the templates to a scratch directory, where jq, Jinja and --render read them. */
#include "base/mem.h"
#include "deliver/files/files.h"
#include "deliver/inputs/content.h"
#include "deliver/templates/jq.h"
#include "deliver/templates/jq_probe.h"
#include "deliver/templates/template_priv.h"

#include <fcntl.h>

/* Leaves out the secrets and closed files that are only copied, so that no template can print one
 * into an open file. */
static bool add_needed(struct template_job *job, struct document *out,
                       const struct document_node *node, bool is_needed)
{
    is_needed =
        is_needed || template_is_for_inclusion(node) || template_engine(node) != ENGINE_NONE;
    if (node->kind != DOCUMENT_MAP) {
        bool is_withheld = !is_needed && (node->place.is_secret || template_closed_to(node) != 0);

        job->withholds_files = job->withholds_files || is_withheld;
        return is_withheld || document_add(out, *node);
    }
    if (!document_add(out, *node))
        return false;
    DOCUMENT_EACH (child, node) {
        if (!add_needed(job, out, child, is_needed))
            return false;
    }
    document_close(out);
    return true;
}

static void wrap_jq_files(struct template_job *job, struct document *d)
{
    SCOPED(buf) copy = {0};

    for (struct document_node *node = d->nodes; node < d->nodes + d->count; node++) {
        if (template_engine(node) != ENGINE_JQ || node->text.len == 0)
            continue;
        if (!jq_has_expression(node->text))
            buf_printf(&job->modules, "\n%.*s", (int)node->text.len, node->text.ptr);
        buf_clear(&copy);
        jq_probe_wrap(node->text, &copy);
        node->text = document_keep(d, buf_as_span(&copy));
    }
}

int template_write_scratch(struct template_job *job, const char *directory, struct err *e)
{
    const struct document_node *top = job->top;
    SCOPED(document) needed = {.has_no_limits = true};
    SCOPED(text_store) keys = {0};

    CP_ASSERT(document_add(&needed, (struct document_node){.kind = DOCUMENT_MAP}));
    if (top->kind != DOCUMENT_MAP)
        CP_ASSERT(add_needed(job, &needed, top, true));
    DOCUMENT_EACH (child, top)
        CP_ASSERT(add_needed(job, &needed, child, false));
    document_close(&needed);
    if (directory == job->copies)
        wrap_jq_files(job, &needed);

    struct tree_node *content = content_from_document(needed.nodes, top->place.origin, &keys);
    int rc = files_check_names(content, e);

    if (rc == 0)
        rc = files_write(content, &(struct files_access){0}, directory, e);
    mem_free(content);
    return rc == 0 ? 0 : err_wrap(e, "templates in $TMPDIR");
}
