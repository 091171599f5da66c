/* snapshot_sender: jobs, at most one for each peer, on a libcurl multi handle of their own: a slow
 * disk holds up snapshots, never heartbeats. A job that fails is told in the log and forgotten:
 * consensus asks again. The checksum follows the bytes, so that the file is read only once. */
#include "server/peer/snapshot_sender.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/recovery/read_snapshot_file.h"
#include "server/peer/peer.h"
#include "server/peer/protocol.h"
#include "storage/disk/snapfile.h"

#include <endian.h>

#define IDLE_MS 60000

struct job {
    struct mail mail;
    struct list place;
    struct peer_link *link; /* a reference */
    struct frame *frame;
    struct snapfile_id id;
    uint64_t start_ms;
    struct snapfile_reader *reader;
    uint64_t size; /* of the file */
    struct buf head;
    struct outgoing_request request;
    unsigned url;
    uint64_t sent;     /* of head, file and checksum */
    uint64_t moved_ms; /* when libcurl last took some of it */
    uint32_t crc;
    struct load *check; /* has seen what was sent of the file */
    struct err err;     /* of the disk, or of that check */
};

struct snapshot_sender {
    /* Fixed. */
    const struct peer_conf *conf;
    snapshot_unusable_fn *unusable;
    void *ctx;
    pthread_t thread;
    struct mailbox mailbox;
    /* Atomic: snapshot_sender_stop sets. */
    atomic_bool stop;
    /* Sender's thread only. */
    struct call_multi multi;
    struct list jobs;
};

static size_t read_file(struct job *j, uint64_t at, char *bytes, size_t n)
{
    if (n > j->size - at)
        n = (size_t)(j->size - at);
    if (snapfile_read(j->reader, at, bytes, n, &j->err) != 0 ||
        load_feed(j->check, span_make(bytes, n), &j->err) != 0)
        return CURL_READFUNC_ABORT;
    j->crc = crc32c(j->crc, bytes, n);
    return n;
}

static size_t copy(struct span from, uint64_t at, char *bytes, size_t n)
{
    struct span rest = span_from(from, (size_t)at);

    if (n > rest.len)
        n = rest.len;
    memcpy(bytes, rest.ptr, n);
    return n;
}

/* outgoing_request_read. */
static size_t job_read(void *ctx, char *bytes, size_t n)
{
    struct job *j = ctx;
    uint64_t file_at = j->head.len, crc_at = file_at + j->size;
    size_t got;

    if (j->sent < file_at) {
        got = copy(buf_as_span(&j->head), j->sent, bytes, n);
    } else if (j->sent < crc_at) {
        got = read_file(j, j->sent - file_at, bytes, n);
    } else if (j->sent == crc_at && load_finish_check(j->check, &j->err) != 0) {
        got = CURL_READFUNC_ABORT;
    } else {
        uint32_t crc = htole32(j->crc);

        got = copy(span_make(&crc, sizeof(crc)), j->sent - crc_at, bytes, n);
    }
    if (got != CURL_READFUNC_ABORT)
        j->sent += got;
    j->moved_ms = clock_mono_ms();
    return got;
}

static void begin_request(struct snapshot_sender *u, struct job *j)
{
    j->sent = 0;
    j->crc = 0;
    load_free(j->check);
    j->check = load_new_check();
    outgoing_request_init(&j->request, u->conf, j->link->id, j->link->urls[j->url],
                          PROTOCOL_SNAPSHOT);
    outgoing_request_header(&j->request, PROTOCOL_H_INDEX, j->id.index);
    outgoing_request_header(&j->request, PROTOCOL_H_TERM, j->id.term);
    outgoing_request_header(&j->request, PROTOCOL_H_BYTES, j->size);
    outgoing_request_body(&j->request, (int64_t)(j->head.len + j->size + PROTOCOL_CRC_BYTES),
                          job_read, j);
    call_start(&j->request.call, &u->multi);
}

static void job_free(struct job *j)
{
    call_fini(&j->request.call);
    list_del(&j->place);
    if (j->reader != NULL)
        snapfile_close(j->reader);
    load_free(j->check);
    buf_fini(&j->head);
    frame_free(j->frame);
    atomic_store(&j->link->uploading, false);
    peer_link_unref(j->link);
    mem_free(j);
}

static void fail(struct job *j, const char *reason)
{
    log_warn("snapshot.not_sent", LOG_MEMBER("peer", j->link->id), LOG_U("index", j->id.index),
             LOG_S("reason", reason),
             LOG_S("do", "copse retries; if this goes on, check the network, and the disk and the "
                         "memory of that member"));
    job_free(j);
}

static void begin(struct snapshot_sender *u, struct job *j)
{
    list_add_tail(&u->jobs, &j->place);
    if (snapfile_open(&j->reader, u->conf->io, u->conf->snap_dir, j->id, &j->err) != 0) {
        j->reader = NULL;
        fail(j, j->err.text);
        return;
    }
    j->size = snapfile_bytes(j->reader);
    frame_encode(j->frame, &j->head);
    j->start_ms = clock_mono_ms();
    log_info("snapshot.sending", LOG_MEMBER("peer", j->link->id), LOG_U("index", j->id.index),
             LOG_U("bytes", j->size));
    begin_request(u, j);
}

/* A file that merely fails to be read stays in place, because the next start may need it. */
static void replace_file(struct snapshot_sender *u, const struct job *j)
{
    const char *path = snapfile_name(j->reader);
    struct err e;

    if (snapshot_file_is_damaged(u->conf->io, path)) {
        int rc = snapfile_set_aside(u->conf->io, u->conf->snap_dir, j->id, &e);

        log_warn("snapshot.damaged", LOG_S("file", path), LOG_S("error", j->err.text),
                 LOG_S("effect", rc == 0 ? "set aside; copse writes another from memory" : e.text),
                 LOG_S("do", "check the disk with dmesg"));
    } else {
        log_seldom(LOG_WARN, "snapshot.unreadable", LOG_S("file", path),
                   LOG_S("error", j->err.text), LOG_S("effect", "copse writes another from memory"),
                   LOG_S("do", "check the disk with dmesg"));
    }
    u->unusable(u->ctx, j->id.index);
}

static void end(struct snapshot_sender *u, struct job *j)
{
    int status = call_status(&j->request.call);

    if (j->request.call.result == CURLE_OK && status == 204) {
        log_info("snapshot.sent", LOG_MEMBER("peer", j->link->id), LOG_U("index", j->id.index),
                 LOG_U("bytes", j->size), LOG_U("ms", clock_mono_ms() - j->start_ms));
        peer_link_delivered(
            j->link, &(struct sent_snapshot){j->id.index, j->id.term, j->frame->message->term},
            clock_mono_ms());
        job_free(j);
    } else if (j->err.code != 0) {
        replace_file(u, j);
        job_free(j);
    } else if (status == 0 && !j->request.accepted && j->url + 1 < j->link->n_urls) {
        call_fini(&j->request.call);
        j->url++;
        begin_request(u, j);
    } else {
        fail(j, outgoing_request_reason(&j->request));
    }
}

/* A receiver may stand still for as long as libcurl allows, but not one whose stream has broken
 * too: that machine is gone, and a new connection finds it sooner. libcurl wakes us each second. */
static void drop_lost(struct snapshot_sender *u)
{
    uint64_t now = clock_mono_ms();

    LIST_FOREACH_SAFE (at, next, &u->jobs) {
        struct job *j = CP_CONTAINER_OF(at, struct job, place);

        if (j->sent > 0 && !atomic_load(&j->link->up) && now > j->moved_ms + CALL_SILENCE_MS)
            fail(j, "the peer is unreachable");
    }
}

static void take_mail(struct snapshot_sender *u)
{
    for (struct mail *m = mailbox_take(&u->mailbox), *next; m != NULL; m = next) {
        next = m->next;
        begin(u, CP_CONTAINER_OF(m, struct job, mail));
    }
}

static void *snapshot_sender_main(void *sender)
{
    struct snapshot_sender *u = sender;
    int running;

    while (!atomic_load(&u->stop)) {
        take_mail(u);
        (void)curl_multi_perform(u->multi.curl, &running);
        for (struct call *c; (c = call_next_ended(&u->multi)) != NULL;)
            end(u, CP_CONTAINER_OF(c, struct job, request.call));
        drop_lost(u);
        if (mailbox_sleep_begin(&u->mailbox)) {
            struct curl_waitfd mail = {.fd = u->mailbox.wake_fd, .events = CURL_WAIT_POLLIN};

            (void)curl_multi_poll(u->multi.curl, &mail, 1, IDLE_MS, NULL);
            mailbox_sleep_end(&u->mailbox);
        }
    }
    take_mail(u);
    while (!list_empty(&u->jobs))
        job_free(CP_CONTAINER_OF(u->jobs.next, struct job, place));
    return NULL;
}

int snapshot_sender_start(struct snapshot_sender **out, const struct peer_conf *conf,
                          snapshot_unusable_fn *unusable, void *ctx, struct err *e)
{
    struct snapshot_sender *u = mem_zalloc(sizeof(*u));
    int rc;

    u->conf = conf;
    u->unusable = unusable;
    u->ctx = ctx;
    list_init(&u->jobs);
    rc = mailbox_init(&u->mailbox, LIMIT_MEMBERS);
    if (rc < 0) {
        mem_free(u);
        return err_sys(e, -rc, "peer: eventfd");
    }
    rc = call_multi_init(&u->multi, e);
    if (rc == 0)
        rc = thread_start(&u->thread, "snapshot-sender", snapshot_sender_main, u, e);
    if (rc != 0) {
        call_multi_fini(&u->multi);
        mailbox_fini(&u->mailbox);
        mem_free(u);
        return rc;
    }
    *out = u;
    return 0;
}

void snapshot_sender_stop(struct snapshot_sender *u)
{
    if (u == NULL)
        return;
    atomic_store(&u->stop, true);
    mailbox_wake(&u->mailbox);
    pthread_join(u->thread, NULL);
    call_multi_fini(&u->multi);
    mailbox_fini(&u->mailbox);
    mem_free(u);
}

void snapshot_sender_begin(struct snapshot_sender *u, struct peer_link *l, struct frame *f)
{
    const struct snapshot_mark *mark = f->message->snapshot.mark;
    struct job *j = mem_zalloc(sizeof(*j));

    j->link = peer_link_ref(l);
    j->frame = f;
    j->id = (struct snapfile_id){.index = mark->index, .term = mark->term};
    mailbox_post_chain(&u->mailbox, &j->mail);
}
