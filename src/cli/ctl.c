/* ctl: from the words to the command. */
#include "base/proto/compat.h"
#include "base/spelling.h"
#include "cli/admin/fetch_backup.h"
#include "cli/commands.h"
#include "cli/common/fence.h"
#include "cli/common/print.h"
#include "cli/ctl.h"
#include "cli/help.h"

#include <stdio.h>
#include <string.h>

#define BACKUP_WORDS_MAX 16

static bool is_help(const char *word)
{
    return strcmp(word, "help") == 0 || strcmp(word, "h") == 0;
}

bool ctl_knows(const char *word)
{
    return commands_find(NULL, word) != NULL;
}

void ctl_list_commands(FILE *out)
{
    const struct ctl_command *c;

    for (size_t i = 0; (c = commands_at(NULL, i)) != NULL; i++) {
        if (commands_heading(c) != NULL)
            fprintf(out, "\ncommands that %s:\n", commands_heading(c));
        if (c->run != backup_run) /* listed with the commands for data directories */
            fprintf(out, "  %-14s  %s\n", c->name, c->text);
    }
}

/* The option of DEFS that WORD may be a slip for, or NULL. */
static const char *near_option(const struct opt_def *defs, size_t count, const char *word)
{
    const char *start = word + strspn(word, "-"), *nearest = NULL;
    struct span name = span_make(start, strcspn(start, "="));
    unsigned least = SPELLING_BYTES;

    for (size_t i = 0; i < count; i++) {
        unsigned distance = spelling_distance(name, span_of(defs[i].name));

        if (distance < least) {
            least = distance;
            nearest = defs[i].name;
        }
    }
    return spelling_is_near(name, least) ? nearest : NULL;
}

/* Whether the first of COUNT words is a misspelt option of ours, and a command follows. */
static bool is_slip(char **words, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (ctl_knows(words[i]))
            return near_option(commands_options, commands_options_count, words[0]) != NULL;
    return false;
}

bool ctl_claims(int argc, char **argv)
{
    size_t i = 1, count = argc > 0 ? (size_t)argc : 0;

    while (i < count && argv[i][0] == '-' && argv[i][1] != '\0') {
        if (strcmp(argv[i], "--") == 0) {
            i++;
            break;
        }

        const struct opt_def *def =
            opts_named_by(commands_options, commands_options_count, argv[i]);

        if (def == NULL)
            return is_slip(argv + i, count - i);
        i += def->kind == OPT_BOOL || strchr(argv[i], '=') != NULL ? 1 : 2;
    }
    if (i >= count)
        return false;
    if (i > 1) /* a word behind options of ours is a command, be it an unknown one */
        return true;
    return ctl_knows(argv[i]) || (is_help(argv[i]) && i + 1 < count && ctl_knows(argv[i + 1]));
}

static int show(struct buf *text)
{
    print_out(text);
    buf_fini(text);
    return EXIT_FINE;
}

/* What people type for a command of GROUP, from other programs or by a slip; NULL: no idea. */
static const char *meant(const struct ctl_command *group, const char *word)
{
    static const char *const synonyms[][2] = {
        {"put", "set"},
        {"read", "get"},
        {"cat", "get"},
        {"create", "mk"},
        {"create", "add"},
        {"new", "add"},
        {"list", "ls"},
        {"ls", "list"},
        {"dir", "ls"},
        {"delete", "rm"},
        {"delete", "remove"},
        {"del", "rm"},
        {"rm", "remove"},
        {"remove", "rm"},
        {"show", "get"},
        {"password", "passwd"},
        {"health", "cluster-health"},
        {"undo", "rollback"},
        {"log", "history"},
    };
    const struct ctl_command *c;
    const char *nearest = NULL;
    unsigned least = SPELLING_BYTES;

    for (size_t i = 0; i < CP_COUNT(synonyms); i++) {
        if (strcmp(synonyms[i][0], word) == 0 && commands_find(group, synonyms[i][1]) != NULL)
            return synonyms[i][1];
    }
    for (size_t i = 0; (c = commands_at(group, i)) != NULL; i++) {
        unsigned distance = spelling_distance(span_of(word), span_of(c->name));

        if (distance < least) {
            least = distance;
            nearest = c->name;
        }
    }
    return spelling_is_near(span_of(word), least) ? nearest : NULL;
}

static int no_topic(const struct session *s, const struct ctl_command *group, const char *topic)
{
    const char *other = meant(group, topic);

    if (strcmp(s->program, "copse") == 0)
        fprintf(stderr, "unknown command '%s'; `copse %s%shelp` lists the commands", topic,
                group != NULL ? group->name : "", group != NULL ? " " : "");
    else
        fprintf(stderr, "No help topic for '%s'", topic);
    fprintf(stderr, other != NULL ? "; did you mean %s?\n" : "\n", other);
    return EXIT_UNKNOWN;
}

/* The word that opts_parse has refused as unknown, or NULL. */
static const char *unknown_option(struct buf *why)
{
    static const char unknown[] = "flag provided but not defined: ";

    return span_starts(buf_as_span(why), SPAN(unknown)) ? buf_cstr(why) + strlen(unknown) : NULL;
}

/* Adds to WHY where the unknown option WORD belongs, or which one it may be a slip for. WORD may be
 * NULL, or point into WHY. */
static void add_advice(const struct session *s, const struct opts *o, const char *word,
                       struct buf *why)
{
    if (word == NULL)
        return;

    const char *own = near_option(o->defs, o->count, word);
    const char *global = near_option(commands_options, commands_options_count, word);

    if (s->command[0] != '\0' &&
        opts_named_by(commands_options, commands_options_count, word) != NULL)
        buf_lit(why, ": it stands before the command");
    else if (!session_is_etcdctl(s) && (own != NULL || global != NULL))
        buf_printf(why, "; did you mean --%s%s?", own != NULL ? own : global,
                   own != NULL ? "" : ", before the command");
}

/* etcdctl prints `Incorrect Usage: WHY` and the whole HELP; SEPARATOR is ": " or ". ". */
static int wrong_usage(const struct session *s, struct buf *why, const char *separator,
                       struct buf *help)
{
    if (session_is_etcdctl(s)) {
        printf("Incorrect Usage%s%s\n\n", separator, buf_cstr(why));
        print_out(help);
    }
    buf_fini(help);
    fprintf(stderr, "%s\n", buf_cstr(why));
    if (!session_is_etcdctl(s))
        fprintf(stderr, "`%s %s%s%s%s--help` lists the options.\n", s->program, s->group,
                s->group[0] != '\0' ? " " : "", s->command, s->command[0] != '\0' ? " " : "");
    return EXIT_ARGUMENTS;
}

/* An argument that is one too many, and looks like an option: a misspelt one, which must not be
 * passed over. NULL: none. */
static const char *stray_option(const struct ctl_command *c, const struct opts *o)
{
    for (size_t i = 0; o->args_count > c->takes && i < o->args_count && i < o->dashes_at; i++) {
        if (o->args[i][0] == '-' && o->args[i][1] != '\0')
            return o->args[i];
    }
    return NULL;
}

/* With a file, fetches a backup. Otherwise passes the words on to whoever knows data directories. */
enum exit_status backup_run(struct session *s, const struct opts *o)
{
    static const char *const options[] = {"--data-dir", "--wal-dir", "--backup-dir",
                                          "--backup-wal-dir"};
    const char *words[BACKUP_WORDS_MAX] = {s->program, "backup"};
    int n = 2;

    if (o->args_count > 0)
        return fetch_backup_run(s, o);
    if (s->backup == NULL)
        return session_refuse("backup works on a data directory, which this program cannot read");
    for (size_t i = 0; i < CP_COUNT(options); i++) {
        const char *value = opts_text(o, options[i] + strlen("--"));

        if (value[0] == '\0')
            continue;
        words[n++] = options[i];
        words[n++] = value;
    }
    if (opts_flag(o, "with-v3"))
        words[n++] = "--with-v3";
    CP_ASSERT(n < BACKUP_WORDS_MAX);
    return (enum exit_status)s->backup(n, (char **)(uintptr_t)words);
}

/* Returns false with the reason in WHY. Call opts_fini in both cases. */
static bool read_options(const struct session *s, const struct ctl_command *c, char **words,
                         size_t count, struct opts *o, struct buf *why)
{
    if (opts_parse(o, c->defs, c->defs_count, OPTS_ANYWHERE, words, count, why) != 0) {
        add_advice(s, o, unknown_option(why), why);
        return false;
    }

    const char *stray = o->help ? NULL : stray_option(c, o);

    if (stray != NULL)
        buf_printf(why, "%s is no option of this command", stray);
    add_advice(s, o, stray, why);
    return stray == NULL;
}

static int run_command(struct session *s, const struct ctl_command *group,
                       const struct ctl_command *c, char **words, size_t count)
{
    struct opt_def defs[OPTS_MAX];
    struct opts o;
    struct buf why = {0}, help = {0};
    int status;

    s->command = c->name;

    bool is_valid = read_options(s, c, words, count, &o, &why);

    /* copse also takes --output here. Only in a second reading: `set KEY -o` has the value -o. */
    if (!is_valid && !session_is_etcdctl(s) && c->defs_count < OPTS_MAX) {
        struct ctl_command wider = *c;

        for (size_t i = 0; i < c->defs_count; i++)
            defs[i] = c->defs[i];
        defs[wider.defs_count++] = *opts_find(s->global, SPAN("output"));
        wider.defs = defs;
        opts_fini(&o);
        buf_clear(&why);
        is_valid = read_options(s, &wider, words, count, &o, &why);
        s->output = opts_text(&o, "output");
    }
    if (!is_valid) {
        help_command(&help, s->program, group, c);
        status = wrong_usage(s, &why, ": ", &help);
    } else if (o.help) {
        help_command(&help, s->program, group, c);
        status = show(&help);
    } else if (c->is_no_transaction && fence_is_set()) {
        fprintf(stderr,
                "Error:  %s cannot depend on COPSE_FENCE: it is no transaction. Unset COPSE_FENCE "
                "to do it whether the lock is held or not.\n",
                group != NULL ? group->name : c->name);
        status = EXIT_ARGUMENTS;
    } else {
        status = (int)c->run(s, &o);
        fflush(stdout);
        if (status != EXIT_FINE && s->client.last_status == 401)
            session_explain_denial(s);
    }
    buf_fini(&why);
    opts_fini(&o);
    return status;
}

/* GROUP is NULL for the program itself. */
static void add_overview(const struct session *s, const struct ctl_command *group, bool as_program,
                         struct buf *help)
{
    if (group != NULL)
        help_group(help, s->program, group, as_program);
    else
        help_program(help, s->program);
}

/* `help TOPIC`. TOPIC may be NULL. */
static int run_help(const struct session *s, const struct ctl_command *group, const char *topic)
{
    const struct ctl_command *c = topic != NULL ? commands_find(group, topic) : NULL;
    struct buf help = {0};

    if (topic == NULL)
        add_overview(s, group, true, &help);
    else if (c == NULL)
        return no_topic(s, group, topic);
    else if (c->subs != NULL)
        help_group_short(&help, s->program, c);
    else
        help_command(&help, s->program, group, c);
    return show(&help);
}

static int run_group(struct session *s, const struct ctl_command *group, char **words,
                     size_t count);

/* O has the options before a command of GROUP. Its arguments are the words up to END. */
static int dispatch(struct session *s, const struct ctl_command *group, const struct opts *o,
                    char **end)
{
    struct buf help = {0};

    if (o->help || o->args_count == 0) {
        add_overview(s, group, false, &help);
        return show(&help);
    }
    if (is_help(o->args[0]))
        return run_help(s, group, o->args[1]);

    const struct ctl_command *c = commands_find(group, o->args[0]);
    size_t count = o->args_count - 1;

    if (c == NULL)
        return no_topic(s, group, o->args[0]);
    if (c->subs != NULL)
        return run_group(s, c, end - count, count);
    return run_command(s, group, c, end - count, count);
}

static int run_group(struct session *s, const struct ctl_command *group, char **words, size_t count)
{
    struct opts o;
    struct buf why = {0}, help = {0};
    int status;

    s->group = group->name;
    if (opts_parse(&o, NULL, 0, OPTS_LEADING, words, count, &why) != 0) {
        help_group(&help, s->program, group, false);
        status = wrong_usage(s, &why, ". ", &help);
    } else {
        status = dispatch(s, group, &o, words + count);
    }
    buf_fini(&why);
    opts_fini(&o);
    return status;
}

/* A value that went into a full disk must not look as if it had been read. */
static int check_output(const struct session *s, int status)
{
    if (status != EXIT_FINE || (fflush(stdout) == 0 && !ferror(stdout)))
        return status;
    fprintf(stderr, "%s: the output could not be written\n", s->program);
    return EXIT_ARGUMENTS;
}

int ctl_main(int argc, char **argv, int (*backup)(int argc, char **argv))
{
    struct opts global;
    struct session s = {.program = argc > 0 ? basename(argv[0]) : "copse",
                        .group = "",
                        .command = "",
                        .global = &global,
                        .backup = backup};
    struct buf why = {0}, help = {0};
    size_t count = argc > 1 ? (size_t)argc - 1 : 0;
    int status;

    if (opts_parse(&global, commands_options, commands_options_count, OPTS_LEADING, argv + 1, count,
                   &why) != 0) {
        add_advice(&s, &global, unknown_option(&why), &why);
        help_program(&help, s.program);
        status = wrong_usage(&s, &why, ". ", &help);
    } else if (global.version) {
        /* Scripts read the number behind these very words, whatever the program is called. */
        printf("etcdctl version: " COMPAT_SERVER "\nAPI version: 2\n");
        status = EXIT_FINE;
    } else {
        s.output = opts_text(&global, "output");
        status = dispatch(&s, NULL, &global, argv + 1 + count);
    }
    status = check_output(&s, status);
    session_close(&s);
    buf_fini(&why);
    opts_fini(&global);
    return status;
}
