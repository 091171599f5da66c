/* What the files that render templates share. */
#pragma once

#include "deliver/templates/jinja.h"
#include "deliver/templates/named_files.h"
#include "deliver/templates/template.h"

enum template_engine { ENGINE_NONE, ENGINE_JINJA, ENGINE_JQ };

struct template_job {
    const struct template_input *in;
    const struct document_node *top;
    char *directory;      /* of the templates; or NULL */
    char *copies;         /* the same with the copies of jq_probe.h; or NULL */
    struct buf modules;   /* the text of all .jq files that are for inclusion */
    struct buf path;      /* of the node at hand, from there: "./a/b" */
    struct buf variable;  /* COPSE_TEMPLATE, with that path */
    struct buf last_line; /* of the last program, with --report-output */
    char mark[NAMED_FILES_MARK_BYTES];
    struct jinja jinja;
    bool has_jinja; /* a python3 has Jinja2, and has run for all .j2 files */
    bool has_warned_of_values, has_secret_template;
    bool hides_values, hides_templates; /* they were decrypted, and errors go to a log */
    bool withholds_files;               /* `directory` lacks a secret or a closed file */
    size_t files_rendered;
    struct document *out;
    struct err *e;
};

/* ---- template.c ---- */

/* ENGINE_NONE for what is copied. */
enum template_engine template_engine(const struct document_node *node);
bool template_is_for_inclusion(const struct document_node *node);

/* ---- template_scratch.c ---- */

/* `directory` is one of the two of the job. */
int template_write_scratch(struct template_job *job, const char *directory, struct err *e);

/* ---- template_program.c ---- */

bool template_is_blank(struct span text);
struct shell_command template_prepare_command(struct template_job *job, const char *purpose,
                                              bool is_quiet);
/* Follows the error of an include that is not found. It may be empty. */
const char *template_include_hint(const struct template_job *job);
/* Completes the error of a program that has failed. */
enum exit_status template_explain_failure(struct template_job *job, bool was_quiet, struct err *e);
enum exit_status template_check_output(const struct template_job *job, const char *purpose,
                                       struct span output, struct err *e);
enum exit_status template_check_jq_output(struct span output, struct err *e);
/* Runs --render if it is given, and else jq, for the file at hand. */
enum exit_status template_run_program(struct template_job *job, struct span template,
                                      struct buf *output, struct err *e);
/* To whom a stored or a local file among the templates is closed, as bits of enum key_mode. */
unsigned template_closed_to(const struct document_node *file);
