/* The options that say how keys become content: see recipe.h. */
#include "cli/pull/recipe.h"

#include "base/mem.h"
#include "cli/common/fetch_tree.h"

static int read_format(const char *text, bool prints, struct recipe *out, struct err *e)
{
    if (text[0] != '\0' && out->render != NULL)
        return err_set(e, ERR_USAGE, "--format and --render exclude each other");
    if (strcmp(text, "json") == 0 || out->render != NULL)
        out->format = RECIPE_JSON;
    else if (strcmp(text, "env") == 0)
        out->format = RECIPE_ENV;
    else if (text[0] != '\0')
        return err_set(e, ERR_USAGE, "--format must be json or env");
    if (out->upcase && out->format != RECIPE_ENV)
        return err_set(e, ERR_USAGE, "--upcase needs --format env");
    if (prints && out->format == RECIPE_FILES)
        return err_set(e, ERR_USAGE,
                       "- needs --format or --render; `copse get --raw` prints one value");
    return 0;
}

int recipe_read(const struct opts *o, const char *key, bool prints, struct recipe *out,
                struct err *e)
{
    struct buf clean = {0};

    fetch_tree_clean_key(key, &clean);
    *out = (struct recipe){
        .keys = mem_alloc(sizeof(*out->keys)),
        .is_live = mem_zalloc(sizeof(*out->is_live)),
        .count = 1,
        .render = opts_get(o, "render")->text,
        .upcase = opts_flag(o, "upcase"),
        .allow_empty = opts_flag(o, "allow-empty"),
        .command_timeout_ms = opts_ms(o, "command-timeout"),
    };
    out->keys[0] = mem_strdup(buf_cstr(&clean));
    buf_fini(&clean);
    return read_format(opts_text(o, "format"), prints, out, e);
}

void recipe_fini(struct recipe *recipe)
{
    for (size_t i = 0; i < recipe->count; i++)
        mem_free(recipe->keys[i]);
    mem_free(recipe->keys);
    mem_free(recipe->is_live);
}
