/* change_stream: the lines of GET /v2/watch: the state of a key, then its changes. */
#pragma once

#include "cli/common/polled_changes.h"

struct change_stream {
    bool hidden;          /* set by the caller: include names that begin with `_` */
    uint64_t deadline_ns; /* set by the caller: for the next line; 0: a minute from then */
    bool open;
    struct http_reply reply;
    struct polled_changes polled; /* instead of an open REPLY */
    uint64_t index;               /* the server's when the stream began */
};

enum line_kind {
    LINE_RESET,  /* changes are missing: the state follows, up to LINE_SYNC */
    LINE_STATE,  /* a key as it is */
    LINE_SYNC,   /* nothing is missing up to index */
    LINE_CHANGE, /* a v2 event */
};

struct change_line {
    enum line_kind kind;
    struct event_reply event; /* event_reply_fini */
};

/* Asks for KEY, or all of its tree, behind SINCE (a number or "now"). 0, or an error with F set.
 * The stream is not open if no member has such a route. */
int change_stream_open(struct session *s, struct change_stream *c, const char *key, bool tree,
                       const char *since, struct fail *f) CP_MUST_CHECK;
/* The same without such a route: with one request for each change. */
int change_stream_poll(struct session *s, struct change_stream *c, const char *key, bool tree,
                       uint64_t since, struct fail *f) CP_MUST_CHECK;
/* Waits for the next line. ERR_NET with F.begun: the connection is lost; else an error of the
 * server. The stream is closed then. */
int change_stream_next(struct session *s, struct change_stream *c, struct change_line *out,
                       struct fail *f) CP_MUST_CHECK;
void change_stream_close(struct session *s, struct change_stream *c);
