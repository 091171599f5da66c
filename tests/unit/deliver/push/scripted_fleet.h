/* For cases about the rules of push --canary: machines that follow a script, on a clock of their
 * own. */
#pragma once

#include "base/mem.h"
#include "base/proto/limits.h"
#include "deliver/push/canary.h"
#include "test.h"

#include <stdio.h>

#define TRIAL   7
#define WAIT_MS 600000
#define NEVER   UINT64_MAX
#define BAKE_MS 10000
#define HEALTH  "health ended with 22"
#define COMMON  "/cfg/all"
#define LOCK    "/locks/app"
#define FULL    "No space left on device"
#define ALONE(name)                                                                                \
    "Warning: " name " is the only healthy machine of its group, and the trial may restart it. "   \
    "To try a fix on an unhealthy machine, name that one with --canary-on\n"

enum script {
    PASSES,
    FAILS,
    FAILS_AFTER_PASSING,
    IS_SAME,
    DECLINES, /* it reports the step `unhealthy` */
    IS_SILENT,
    BEGINS_LATE,   /* just before the request that would replace it */
    HANGS,         /* after `trying`, with heartbeats */
    DIES,          /* after `trying` */
    RESTARTS,      /* it bakes again after each choice */
    LEAVES,        /* goes back by itself, without an error */
    DECLINES_LATE, /* after `trying` */
    IS_STOPPED,    /* when FAILS would fail */
};

struct machine {
    const char *name;
    enum script script;
    const char *own_input; /* besides COMMON */
    const char *template;  /* NULL: each directory has its own */
    bool has_lock;
    uint64_t lock_ms;     /* once asked, it waits for the lock until then */
    bool holds;           /* until it passes a trial */
    bool keeps_lock_busy; /* from the end of the trial on, it waits to go back */
    const char *hint;
    bool has_two_writers, tries_again;
    bool lacks_common, lacks_health, is_single, is_gone, is_foreign;
    bool is_unhealthy;      /* its report says so, and so does its answer */
    bool has_just_got_sick; /* only its answer says so */
    uint64_t sick_ms;       /* it becomes unhealthy then; 0: never */
    bool cannot_go_back;
    enum report_state state;
    uint64_t slow_ms; /* added to its bake, or to the time until it fails */

    bool is_chosen;
    uint64_t began_ms; /* 0: it has touched nothing */
};

extern struct world {
    struct machine *machines;
    size_t count;
    struct canary_settings settings;
    const char *changes[3];
    uint64_t now_ms, ended_ms, written_ms, renewed_ms;
    uint64_t overtaken_ms, interrupt_ms, outage_ms, outage_end_ms;
    bool loses_responses; /* at first every other one to CANARY_CHOOSE, which is carried out */
    size_t chooses;
    struct buf text;
} w;

/* A fixture that sets `w` up. */
void scripted_setup(void);
void scripted_teardown(void);
/* Leaves all that push would print in w.text. */
enum exit_status push(struct machine *machines, size_t count);

#define HOST(id, ...) {.name = id, .own_input = "/cfg/hosts/" id, __VA_ARGS__}
#define EXPECT(status, lines, ...)                                                                 \
    do {                                                                                           \
        struct machine machines[] = {__VA_ARGS__};                                                 \
        enum exit_status got = push(machines, CP_COUNT(machines));                                 \
        ck_assert_str_eq(buf_cstr(&w.text), lines);                                                \
        ck_assert_int_eq(got, status);                                                             \
    } while (0)
