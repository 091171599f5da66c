#include "deliver/run/environment.h"

#include "base/mem.h"
#include "deliver/templates/variables.h"

#include <unistd.h>

/* Linux allows that much for NAME=VALUE and its NUL. */
#define VARIABLE_MAX_BYTES 131072

static int check_sizes(const struct variables *variables, struct err *e)
{
    for (size_t i = 0; i < variables->count; i++) {
        const struct variable *v = &variables->items[i];

        if (v->name.len + v->value.len + sizeof("=") > VARIABLE_MAX_BYTES)
            return content_refuse_at(
                &v->node->place, "is too large for a variable (128 KiB); deliver it with pull", e);
    }
    return 0;
}

/* The text must be complete, because it moves while it grows. */
static void list_entries(struct environment *out)
{
    size_t count = 0;

    for (size_t at = 0; at < out->text.len; at += strlen(out->text.ptr + at) + 1) {
        out->entries = mem_grow(out->entries, count, sizeof(*out->entries));
        out->entries[count++] = out->text.ptr + at;
    }
    out->entries = mem_grow(out->entries, count, sizeof(*out->entries));
    out->entries[count] = NULL;
}

enum exit_status environment_make(struct environment *out, struct renderer *renderer,
                                  const struct inputs *inputs, const struct session *session,
                                  struct err *e)
{
    SCOPED(layers) layers = {0};
    SCOPED(variables) variables = {0};
    enum exit_status status = render_merge(renderer, inputs, &layers, e);

    if (status != EXIT_FINE)
        return status;
    if (variables_from(layers.result->nodes, renderer->recipe->upcase, &variables, e) != 0 ||
        check_sizes(&variables, e) != 0)
        return EXIT_ARGUMENTS;
    for (size_t i = 0; i < variables.count; i++) {
        buf_span(&out->text, buf_as_span(&variables.items[i].name));
        buf_char(&out->text, '=');
        buf_span(&out->text, variables.items[i].value);
        buf_char(&out->text, '\0');
    }
    for (char **entry = environ; *entry != NULL; entry++) {
        if (!variables_have(&variables, span_make(*entry, strcspn(*entry, "="))) &&
            !session_is_password_variable(session, *entry))
            buf_add(&out->text, *entry, strlen(*entry) + 1);
    }
    list_entries(out);
    secrets_end_round(&renderer->secrets);
    return EXIT_FINE;
}

bool environment_equals(const struct environment *a, const struct environment *b)
{
    return span_eq(buf_as_span(&a->text), buf_as_span(&b->text));
}

void environment_fini(struct environment *environment)
{
    buf_fini(&environment->text);
    mem_free(environment->entries);
    *environment = (struct environment){0};
}
