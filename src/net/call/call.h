/* One HTTP request of the server to another server, with libcurl.
 *
 *     call_init ─► more options of `easy` ─► call_run ──────────────────────► call_fini
 *                                        └─► call_start ─► call_next_ended ─┘
 *
 * Callers set their own time limits and run their own loops. A call has a new connection, so
 * libcurl never sends it twice. Ending a call never waits, not even for a name look-up. */
#pragma once

#include "base/buf.h"
#include "base/list.h"
#include "net/call/certificate_check.h"

/* A connection ends when bytes stay unacknowledged for this long. That includes bytes that cannot
 * be sent because the other server does not read. */
#define CALL_SILENCE_MS 5000
/* An idle connection ends after that time too, however few probes were sent: see TCP_USER_TIMEOUT
 * in tcp(7). So two probes must fit into it, or one lost packet would end the connection. */
#define CALL_PROBE_IDLE_S     3
#define CALL_PROBE_INTERVAL_S 1

/* Calls that run side by side. Must not move between call_multi_init and call_multi_fini. */
struct call_multi {
    CURLM *curl;
    struct list failed; /* calls that end without libcurl: see call_fail */
};

/* Must not move between call_init and call_fini. */
struct call {
    CURL *easy;      /* NULL: not in use */
    CURLcode result; /* once it has ended */
    /* CALL_SILENCE_MS, unless the caller changes it before the call starts. */
    unsigned silence_ms;
    /* It ran out of time in its name look-up, and a new call will not need one: see slow_names.h.
     */
    bool deserves_repeat;
    struct buf head; /* see response_head.h; unless the caller sets CURLOPT_HEADERFUNCTION */
    struct buf body; /* of the response, unless the caller sets CURLOPT_WRITEFUNCTION */

    /* For a loop that has calls of several kinds, and watches their sockets itself. */
    void (*on_end)(struct call *c);
    struct {
        int epoll_fd, fd;
        uint32_t events; /* that libcurl waits for on `fd`; 0: none */
        bool is_paused;
    } watch;

    /* Private. */
    size_t body_bytes_max;
    CURLM *multi;
    struct list failed;
    bool waits_for_look_up; /* libcurl before 7.87 cannot end the call during a name look-up */
    struct curl_slist *headers, *resolve;
    char *host, *port; /* NULL for a numeric address */
    struct tls_set *files;
    struct certificate_check check;
    char error[CURL_ERROR_SIZE];
};

/* Returns ERR_VERSION if this libcurl cannot do the checks that `trust` asks for. */
int call_check_trust(const struct peer_trust *trust, struct err *e) CP_MUST_CHECK;
bool call_uses_openssl(void);

/* Prepares a GET of `url` followed by `path`. The strings of `trust` must outlive the call. A
 * longer body is cut at `body_bytes_max`, and the call fails with CURLE_WRITE_ERROR. */
void call_init(struct call *c, const struct peer_trust *trust, const char *url, const char *path,
               size_t body_bytes_max);
/* Sets an option whose text libcurl copies. If there is no memory for that, the call fails with
 * CURLE_OUT_OF_MEMORY and sends nothing, because without the option it would be another request. */
void call_set_text(struct call *c, CURLoption option, const char *text);
/* Adds a header line, as CURLOPT_HTTPHEADER takes it. Fails as call_set_text does. */
void call_header(struct call *c, const char *fmt, ...) CP_PRINTF(2, 3);
/* Ends the call if it is under way, and zeroes it. A zeroed one is fine. Not in its callbacks. */
void call_fini(struct call *c);

/* Waits for the whole response. Returns false if it did not come. A slow name look-up gets more
 * time. */
bool call_run(struct call *c, long timeout_ms) CP_MUST_CHECK;

int call_multi_init(struct call_multi *m, struct err *e) CP_MUST_CHECK;
/* After call_fini of all its calls. Also fine if call_multi_init has failed. */
void call_multi_fini(struct call_multi *m);
/* A call that cannot start has its `result` at once, and call_next_ended returns it. */
void call_start(struct call *c, struct call_multi *m);
/* Lets call_next_ended return the call with `result`. The callbacks of libcurl may use this. */
void call_fail(struct call *c, struct call_multi *m, CURLcode result);
/* Returns each call once after it has ended; NULL if there are no more. */
struct call *call_next_ended(struct call_multi *m);

/* The final status of the response; 0 if none has come. */
int call_status(const struct call *c);
/* A header of the response as a number; 0 if it is missing. */
uint64_t call_header_number(const struct call *c, const char *name, int base);
/* Whether the call has failed without any sign of a server: no address, no connection, or no
 * response in time. */
bool call_met_silence(const struct call *c);
/* Why the call failed. Valid until call_fini. */
const char *call_error(const struct call *c);
