/* The output format, and the printing of failures. */
#include "base/voice.h"
#include "client/session/print.h"
#include "client/session/session_priv.h"

#include <stdio.h>
#include <string.h>

bool session_wants_json(const struct session *s)
{
    return strcmp(s->output, "json") == 0;
}

enum exit_status session_check_output(const struct session *s)
{
    if (session_wants_json(s) || strcmp(s->output, "simple") == 0)
        return EXIT_FINE;
    return session_fail_text("this command supports only the output formats simple and json",
                             EXIT_ARGUMENTS);
}

void session_ignore_unknown_output(struct session *s)
{
    if (session_is_etcdctl(s) || print_knows_format(s->output))
        return;
    fprintf(stderr, "Warning: the unknown output format \"%s\" is ignored.\n", s->output);
    s->output = "simple";
}

enum exit_status session_status_of(const struct fail *f)
{
    return fail_is_unanswered(f) ? EXIT_CONNECTION : EXIT_SERVER;
}

static void print_err(const char *before, const struct buf *text)
{
    fflush(stdout);
    fputs(before, stderr);
    if (text->len > 0)
        fwrite(text->ptr, 1, text->len, stderr);
    fputc('\n', stderr);
}

void session_keep_advice(struct session *s, const struct fail *f)
{
    buf_clear(&s->kept.denial);
    buf_span(&s->kept.denial, buf_as_span(&f->denial));
    s->kept.hint = f->hint;
}

void session_print_advice(const struct fail *f, enum exit_status status)
{
    if (status == EXIT_FINE)
        return;
    if (f->advice.len > 0)
        fwrite(f->advice.ptr, 1, f->advice.len, stderr);
    if (f->denial.len > 0)
        fwrite(f->denial.ptr, 1, f->denial.len, stderr);
    /* Higher statuses are results, such as a wait that is over. */
    if (f->hint != NULL && status <= EXIT_SERVER)
        fprintf(stderr, "%s\n", f->hint);
}

enum exit_status session_fail(const struct fail *f, enum exit_status status)
{
    print_err("Error:  ", &f->text);
    if (f->detail.len > 0)
        print_err("", &f->detail);
    session_print_advice(f, status);
    return status;
}

enum exit_status session_fail_text(const char *text, enum exit_status status)
{
    fprintf(stderr, "Error:  %s\n", text);
    return status;
}

enum exit_status session_fail_bare(const struct fail *f)
{
    print_err("", &f->text);
    session_print_advice(f, EXIT_ARGUMENTS);
    return EXIT_ARGUMENTS;
}

enum exit_status session_refuse(const char *text)
{
    fprintf(stderr, "%s\n", text);
    return EXIT_ARGUMENTS;
}

enum exit_status session_refuse_count(const struct session *s, const char *wrong)
{
    if (voice_get() == VOICE_ETCD)
        return session_refuse(wrong);
    fprintf(stderr, "Error:  wrong number of arguments\n%s", s->usage);
    return EXIT_ARGUMENTS;
}

void session_point_to_help(const struct session *s)
{
    fprintf(stderr, "`%s %s%s%s%s--help` lists the options.\n", s->program, s->group,
            s->group[0] != '\0' ? " " : "", s->command, s->command[0] != '\0' ? " " : "");
}
