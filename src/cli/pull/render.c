/* Makes the content of inputs: see render.h. */
#include "cli/pull/render.h"

#include "cli/pull/nested_json.h"
#include "cli/pull/shell.h"
#include "cli/pull/variables.h"

#include <ctype.h>

static int format(const struct recipe *s, const struct content *content, struct buf *text,
                  struct err *e)
{
    struct variables variables;

    if (s->format == RECIPE_JSON)
        return nested_json_write(content, text, e);

    int rc = variables_from(content, s->upcase, &variables, e);

    if (rc == 0)
        variables_write(&variables, text);
    variables_fini(&variables);
    return rc;
}

static bool is_blank(const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++) {
        if (!isspace((unsigned char)text->ptr[i]))
            return false;
    }
    return true;
}

/* Replaces `text` with what the command makes of it. */
static enum exit_status render(const struct recipe *recipe, struct buf *text, struct err *e)
{
    struct buf output = {0};
    const struct shell_command command = {.purpose = "render",
                                          .text = recipe->render,
                                          .timeout_ms = recipe->command_timeout_ms,
                                          .input = buf_as_span(text),
                                          .output = &output};
    enum exit_status status = shell_run(&command, e) == 0 ? EXIT_FINE : EXIT_COMMAND;

    buf_fini(text);
    *text = output;
    if (status != EXIT_FINE || recipe->allow_empty || !is_blank(text))
        return status;
    err_set(e, ERR_USAGE, "render printed nothing; use --allow-empty if that is intended");
    return EXIT_ARGUMENTS;
}

enum exit_status render_run(struct renderer *r, const struct inputs *inputs, struct rendering *out,
                            struct err *e)
{
    const struct recipe *recipe = r->recipe;
    const struct content *content = inputs->items[0].content;

    *out = (struct rendering){.content = content};
    if (!recipe->allow_empty && content_require_values(content, e) != 0)
        return EXIT_ARGUMENTS;
    if (recipe->format == RECIPE_FILES)
        return EXIT_FINE;

    enum exit_status status =
        format(recipe, content, &out->text, e) == 0 ? EXIT_FINE : EXIT_ARGUMENTS;

    if (status == EXIT_FINE && recipe->render != NULL)
        status = render(recipe, &out->text, e);
    out->file = (struct content){.key = content->key, .value = buf_as_span(&out->text), .count = 1};
    out->content = &out->file;
    return status;
}

void rendering_fini(struct rendering *rendering)
{
    buf_fini(&rendering->text);
}

void renderer_fini(struct renderer *r)
{
    *r = (struct renderer){0};
}
