#include "model_report.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { TEXTS = 8, TEXT_BYTES = 1024, CONTEXT_BYTES = 200 };

bool model_traces;
int model_step;

static char **arguments;
static uint64_t current_seed;
static char compared_key[TEXT_BYTES];
static int compared_step = -1;

/* The program still aborts afterwards, whatever the second run does. */
static void trace_failed_seed(int number)
{
    (void)number;
    pid_t child = fork();
    if (child == 0) {
        execv(arguments[0], arguments);
        _exit(1);
    }
    if (child > 0)
        waitpid(child, NULL, 0);
}

uint64_t model_run_seeds(char **argv, uint64_t default_seeds, void (*run)(uint64_t seed))
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    if (one != NULL) {
        model_traces = true;
        current_seed = strtoull(one, NULL, 10);
        run(current_seed);
        return 1;
    }
    uint64_t seeds = many != NULL ? strtoull(many, NULL, 10) : default_seeds;
    struct sigaction action = {.sa_handler = trace_failed_seed};
    arguments = argv;
    CP_ASSERT(sigaction(SIGABRT, &action, NULL) == 0);
    for (current_seed = 1; current_seed <= seeds; current_seed++) {
        char text[24];
        snprintf(text, sizeof text, "%" PRIu64, current_seed);
        CP_ASSERT(setenv("SEED", text, 1) == 0); /* for the second run */
        run(current_seed);
    }
    return seeds;
}

void model_trace(const char *format, ...)
{
    va_list values;
    va_start(values, format);
    fprintf(stderr, "SEED=%" PRIu64 ", step %d: ", current_seed, model_step);
    vfprintf(stderr, format, values);
    fputc('\n', stderr);
    va_end(values);
}

static char *new_text(void)
{
    static char texts[TEXTS][TEXT_BYTES];
    static unsigned next;
    char *text = texts[next++ % TEXTS];
    text[0] = '\0';
    return text;
}

/* Cuts off what does not fit. */
CP_PRINTF(2, 3) static void append(char *text, const char *format, ...)
{
    size_t len = strlen(text);
    va_list values;
    va_start(values, format);
    vsnprintf(text + len, TEXT_BYTES - len, format, values);
    va_end(values);
}

static void append_quoted(char *text, const char *label, struct span bytes)
{
    append(text, "%s\"", label);
    for (size_t i = 0; i < bytes.len; i++) {
        unsigned char c = (unsigned char)bytes.ptr[i];
        append(text, c >= ' ' && c <= '~' ? "%c" : "\\x%02x", c);
    }
    append(text, "\"");
}

const char *model_text(struct span bytes)
{
    char *text = new_text();
    append_quoted(text, "", bytes);
    return text;
}

const char *model_op_text(const struct store_op *op)
{
    static const char *const verbs[] = {[OP_PUT] = "PUT ",
                                        [OP_POST] = "POST ",
                                        [OP_DELETE] = "DELETE ",
                                        [OP_INCR] = "INCR ",
                                        [OP_GET] = "GET "};
    char *text = new_text();
    append_quoted(text, verbs[op->verb], op->path);
    if (op->verb != OP_DELETE && op->verb != OP_GET)
        append_quoted(text, " value=", op->value);
    if (op->exist != OP_EXIST_ANY)
        append(text, " prevExist=%s", op->exist == OP_EXIST_YES ? "true" : "false");
    if ((op->flags & OP_HAS_PREV_VALUE) != 0)
        append_quoted(text, " prevValue=", op->prev_value);
    if (op->prev_index != 0)
        append(text, " prevIndex=%" PRIu64, op->prev_index);
    if ((op->flags & OP_HAS_TTL) != 0)
        append(text, " ttl=%" PRIu64, op->ttl_s);
    append(text, "%s%s%s", (op->flags & OP_DIR) != 0 ? " dir" : "",
           (op->flags & OP_RECURSIVE) != 0 ? " recursive" : "",
           (op->flags & OP_REFRESH) != 0 ? " refresh" : "");
    return text;
}

void model_compares(struct span key)
{
    if (!model_traces)
        return;
    compared_key[0] = '\0';
    append_quoted(compared_key, "", key);
    compared_step = model_step;
}

void model_fail(const char *file, int line, const char *format, ...)
{
    va_list values;
    va_start(values, format);
    fprintf(stderr, "FAIL SEED=%" PRIu64 ", step %d: %s:%d: ", current_seed, model_step, file,
            line);
    vfprintf(stderr, format, values);
    fputc('\n', stderr);
    va_end(values);
    if (compared_step == model_step)
        fprintf(stderr, "  last key compared: %s\n", compared_key);
    abort();
}

void model_require_span(const char *file, int line, const char *what, struct span got,
                        struct span want)
{
    if (span_eq(got, want))
        return;
    size_t same = 0;
    while (same < got.len && same < want.len && got.ptr[same] == want.ptr[same])
        same++;
    if (same <= CONTEXT_BYTES)
        model_fail(file, line, "%s\n  left:  %s\n  right: %s", what, model_text(got),
                   model_text(want));
    size_t from = same - CONTEXT_BYTES;
    model_fail(file, line, "%s, shown from byte %zu on\n  left:  %s\n  right: %s", what, from,
               model_text(span_make(got.ptr + from, got.len - from)),
               model_text(span_make(want.ptr + from, want.len - from)));
}
