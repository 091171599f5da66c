/* How the models of tests/model report a failure.
 *
 * A run over many seeds traces nothing, because that would double its time. When it aborts, it runs
 * the failed seed once more alone. A run with SEED=n prints each operation before it is applied, so
 * the last lines show the operation, the requirement that failed, and what differed. */
#pragma once

#include "base/check.h"
#include "data/store/op.h"

#include <stdbool.h>

/* Calls RUN for the seed in the variable SEED, or else for the seeds from 1 to SEEDS, which is
 * DEFAULT_SEEDS unless that variable is set. Returns the number of seeds. */
uint64_t model_run_seeds(char **argv, uint64_t default_seeds, void (*run)(uint64_t seed));

extern bool model_traces;
extern int model_step; /* set by the model */

/* Prints a line of the trace. Its arguments are not evaluated if there is no trace. */
#define TRACE(...) (model_traces ? model_trace(__VA_ARGS__) : (void)0)
CP_PRINTF(1, 2) void model_trace(const char *format, ...);

/* These return a description, which stays valid for the next seven calls. */
const char *model_text(struct span bytes);
const char *model_op_text(const struct store_op *op);

/* Names the key that the following requirements of this step are about. */
void model_compares(struct span key);

CP_NORETURN CP_PRINTF(3, 4) void model_fail(const char *file, int line, const char *format, ...);

#define REQUIRE(cond) ((cond) ? (void)0 : model_fail(__FILE__, __LINE__, "%s", #cond))

/* The format and its arguments say what differed. They are evaluated only after a failure. */
#define REQUIRE_THAT(cond, format, ...)                                                            \
    ((cond) ? (void)0 : model_fail(__FILE__, __LINE__, "%s\n  " format, #cond, __VA_ARGS__))

/* Compares integers, enums or booleans. OP is an operator such as == or <=. */
#define REQUIRE_INT(got, op, want)                                                                 \
    do {                                                                                           \
        long long got_ = (long long)(got), want_ = (long long)(want);                              \
        if (!(got_ op want_))                                                                      \
            model_fail(__FILE__, __LINE__, "%s %s %s\n  left:  %lld\n  right: %lld", #got, #op,    \
                       #want, got_, want_);                                                        \
    } while (0)

/* Compares bytes. */
#define REQUIRE_SPAN(got, want)                                                                    \
    model_require_span(__FILE__, __LINE__, #got " equals " #want, got, want)
void model_require_span(const char *file, int line, const char *what, struct span got,
                        struct span want);
