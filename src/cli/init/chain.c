#include "cli/init/chain.h"

#include "cli/init/settings.h"

bool chain_is_service(const struct chain *c, const struct planned_member *m)
{
    for (size_t i = 0; i < c->members->n; i++) {
        const struct planned_member *other = &c->members->members[i];

        if (strcmp(other->name, m->name) != 0 && strcmp(other->at.host, m->at.host) == 0)
            return false;
    }
    return !planned_member_is_local(m);
}

struct buf *chain_add(struct chain *c, const char *text)
{
    buf_char(&c->lines, '\0');
    buf_span(&c->lines, span_of(text));
    return &c->lines;
}

void chain_add_url(struct chain *c, const struct planned_member *m, enum member_port port)
{
    buf_lit(&c->lines, " '");
    planned_member_url(&c->lines, m, port);
    buf_char(&c->lines, '\'');
}

struct buf *chain_ask(struct chain *c, const struct planned_member *m)
{
    chain_add(c, "copse --no-sync --endpoints");
    chain_add_url(c, m, CLIENT_PORT);
    return &c->lines;
}

void chain_start(struct chain *c, const struct planned_member *m)
{
    chain_on_host(c, m, "restart");
    if (chain_is_service(c, m))
        return;
    settings_path(chain_add(c, "(cd "), c->dir, "", m->name);
    buf_printf(&c->lines, " && copse serve --config-file copse.yaml) &  # on %s", m->at.host);
    c->has_manual_step = true;
}

/* With -t, sudo has a terminal at which it can ask for its password. */
static void add_service_command(struct chain *c, const struct planned_member *m, const char *words)
{
    const char *quote = strchr(words, '\'') != NULL ? "\"" : "";

    buf_printf(&c->lines, "ssh -t %s %scopse service %s%s", m->at.host, quote, words, quote);
}

void chain_on_host(struct chain *c, const struct planned_member *m, const char *words)
{
    if (!chain_is_service(c, m))
        return;
    chain_add(c, "");
    add_service_command(c, m, words);
}

/* The installation uses up what was received, so both are one line, which is repeated whole. */
void chain_install(struct chain *c, const struct planned_member *m, const char *files,
                   const char *options)
{
    if (!chain_is_service(c, m))
        return;
    settings_path(chain_add(c, "tar -chf - -C "), c->dir, "", m->name);
    buf_printf(&c->lines, " %s | ssh %s copse service receive && ", files, m->at.host);
    add_service_command(c, m, "install --received");
    buf_span(&c->lines, span_of(options));
}

void chain_by_hand(struct chain *c, const struct planned_member *m, const char *task)
{
    if (chain_is_service(c, m))
        return;
    buf_printf(chain_add(c, "# "), "%s: %s", m->name, task);
    c->has_manual_step = true;
}

/* A script with set -e stops only if the last command of a list fails, so `false` ends the list. */
void chain_flush(struct chain *c, struct buf *out)
{
    if (c->lines.len == 0)
        return;
    if (c->has_manual_step)
        buf_lit(out, "Follow these lines one at a time and in one shell, bash or sh, and stop if a "
                     "command fails:\n\n");
    else
        buf_lit(out, "Paste these commands together into bash, zsh or sh. If one fails, correct "
                     "the cause, and go on from its line in the same shell:\n\n");
    for (struct span rest = span_from(buf_as_span(&c->lines), 1); rest.len > 0;) {
        struct span line = span_cut(&rest, '\0');

        buf_printf(out, "  %.*s", (int)line.len, line.ptr);
        if (!c->has_manual_step)
            buf_span(out, span_of(rest.len > 0 ? " &&" : " || false"));
        buf_char(out, '\n');
    }
    buf_fini(&c->lines);
    c->has_manual_step = false;
}
