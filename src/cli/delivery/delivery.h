/* Takes content to its destination, without asking a server:
 *
 *     compare -> take the turn -> stage -> check with {} -> replace -> check in place -> reload
 */
#pragma once

#include "cli/common/session.h"
#include "cli/delivery/delivery_settings.h"
#include "cli/delivery/destination.h"
#include "cli/delivery/turn.h"
#include "cli/inputs/inputs.h"

/* Each attempt at content that has failed the check in place shows it to the service for a moment.
 * But the cause may be a file that is about to arrive. So the first attempts are free. Later ones
 * wait, twice as long each time, unless a file beside the destination was replaced. */
#define DELIVERY_FREE_ATTEMPTS 5
#define DELIVERY_WAIT_MIN_MS   30000
#define DELIVERY_WAIT_MAX_MS   600000

enum delivery_step { DELIVERY_NONE, DELIVERY_WRITE, DELIVERY_CHECK, DELIVERY_RELOAD };
enum delivery_state { DELIVERY_INTACT, DELIVERY_EDITED, DELIVERY_MISSING };

/* The caller sets `settings`, and leaves the rest zero. */
struct delivery {
    const struct delivery_settings *settings;
    struct destination destination;
    /* of the last delivery_apply */
    bool has_replaced, has_reloaded;
    enum delivery_step failed_step;
    struct buf last_line; /* that a failed command printed, with --report-output */
    /* private */
    struct turn turn;
    struct {
        unsigned attempts; /* 0: nothing is refused */
        uint64_t hash, wait_ms, until_ms;
        uint32_t neighbours;
        struct err error;
        struct buf last_line;
    } refused;
    struct {
        bool is_known;
        uint32_t status, bytes; /* checksums of files_survey.h */
    } delivered;
    unsigned warned; /* a bit for each warning */
};

/* Does nothing if the destination is open, and its path still leads there. */
int delivery_open(struct delivery *d, struct err *e) CP_MUST_CHECK;
void delivery_close(struct delivery *d);

/* Opens the destination if necessary. NULL as content removes it, without a check. */
enum exit_status delivery_apply(struct delivery *d, const struct content *content,
                                struct err *e) CP_MUST_CHECK;
/* Stores the index of the last successful round. */
int delivery_set_index(struct delivery *d, uint64_t index, struct err *e) CP_MUST_CHECK;
/* Content that has failed the check in place gets its free attempts again. */
void delivery_forget_refusal(struct delivery *d);

/* Whether delivery_apply would replace the files or reload. It changes none of them. */
int delivery_would_change(struct delivery *d, const struct content *content, bool *changes,
                          struct err *e) CP_MUST_CHECK;
/* Compares with the last content that this process has put or found in place; intact if there was
 * none. The files are also missing if their path leads elsewhere now. Reads no file unless the
 * status of one has changed. */
enum delivery_state delivery_inspect(struct delivery *d);
/* Reads what is in place, as files_survey_read does. */
int delivery_read_current(struct delivery *d, struct inputs **out, struct err *e) CP_MUST_CHECK;
