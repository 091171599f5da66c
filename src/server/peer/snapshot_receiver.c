/* snapshot_receiver: a snapshot on its way in: the frame of its message, the file, the checksum.
 * The bytes go to the snapshot writer in pieces; while too many wait for the disk the connection is
 * paused. Only the newest goes on: one that began earlier comes from a leader that is none any
 * more, or over a connection that is dead. */
#include "base/log.h"
#include "base/mem.h"
#include "server/peer/incoming_request.h"
#include "server/peer/protocol.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

/* The frame of a snapshot has 76 bytes, and 12 for each member. */
_Static_assert(LIMIT_SMALL_FRAME >= 76 + 12 * LIMIT_MEMBERS, "it fits into head");

struct snapshot_receiver {
    struct incoming in;
    struct incoming_request *request; /* NULL: it has gone */
    char head[LIMIT_SMALL_FRAME];     /* the frame */
    size_t head_have;
    uint64_t left; /* of the file */
    char crc[PROTOCOL_CRC_BYTES];
    size_t crc_have;
    size_t waiting; /* bytes that the snapshot writer has */
    bool ended;     /* END or ABORT was posted */
    bool done;      /* ... and came back */
    int rc;
};

static bool post(struct incoming_request *v, enum piece_kind kind, struct span bytes)
{
    struct snapshot_receiver *a = v->snapshot;
    struct piece *p = mem_try(sizeof(*p) + bytes.len);

    if (p == NULL)
        return false;
    *p = (struct piece){.mail.kind = kind, .in = &a->in, .n = bytes.len};
    if (bytes.len > 0)
        memcpy(p->bytes, bytes.ptr, bytes.len);
    a->waiting += bytes.len;
    snapshot_writer_post(server_of(v)->writer, p);
    return true;
}

/* Small, and nothing else ends what the snapshot writer holds. */
static void give_up(struct snapshot_receiver *a, const char *reason)
{
    struct piece *p = mem_zalloc(sizeof(*p));

    p->mail.kind = PIECE_ABORT;
    p->in = &a->in;
    snapshot_writer_post(server_of(a->request)->writer, p);
    a->ended = true;
    if (a->rc == 0)
        log_warn("snapshot.not_received", LOG_MEMBER("from", a->in.from),
                 LOG_U("index", a->in.id.index), LOG_S("reason", reason),
                 LOG_S("do", "copse retries; if this goes on, check the network, and the disk and "
                             "the memory of this member"));
}

void snapshot_receiver_cut(struct snapshot_receiver *a)
{
    if (a->request == NULL)
        return;
    httpd_close(&a->request->conn);
    /* Before its connection ends: its file must be gone when the next one of that name begins. */
    if (!a->ended)
        give_up(a, "another snapshot came, or this member stops");
}

void snapshot_receiver_begin(struct incoming_request *v, const struct httpd_head *head,
                             uint64_t from)
{
    struct peer_server *g = server_of(v);
    struct snapshot_receiver *a;
    uint64_t index, term, bytes;

    if (!incoming_request_number(head, PROTOCOL_H_INDEX, &index) ||
        !incoming_request_number(head, PROTOCOL_H_TERM, &term) ||
        !incoming_request_number(head, PROTOCOL_H_BYTES, &bytes)) {
        incoming_request_reply(v, 412, "headers of a copse snapshot expected");
        return;
    }
    if (bytes > LIMIT_SNAPSHOT_BYTES) {
        incoming_request_reply(v, 413, "snapshot too large");
        return;
    }
    if (g->snapshot != NULL)
        snapshot_receiver_cut(g->snapshot);
    a = mem_zalloc(sizeof(*a));
    a->in.id = (struct snapfile_id){.index = index, .term = term};
    a->in.from = from;
    a->in.size = a->left = bytes;
    a->request = v;
    v->snapshot = g->snapshot = a;
    v->conn.worker->awaited++;
    log_info("snapshot.receiving", LOG_MEMBER("from", from), LOG_U("index", index),
             LOG_U("bytes", bytes));
    if (!post(v, PIECE_BEGIN, SPAN("")))
        httpd_close(&v->conn);
}

static struct span cut_off(struct span *s, uint64_t n)
{
    struct span first = {s->ptr, n < s->len ? (size_t)n : s->len};

    *s = span_from(*s, first.len);
    return first;
}

/* Takes what belongs to the frame. Returns false if the frame is too long. */
static bool take_head(struct snapshot_receiver *a, struct span *bytes)
{
    for (;;) {
        int64_t length = frame_length(span_make(a->head, a->head_have)); /* 0: not known yet */

        if (length < 0 || (size_t)length > sizeof(a->head))
            return false;
        if (bytes->len == 0 || (length > 0 && (size_t)length == a->head_have))
            return true;
        a->head[a->head_have++] = *cut_off(bytes, 1).ptr;
    }
}

bool snapshot_receiver_take(struct incoming_request *v, struct span bytes)
{
    struct snapshot_receiver *a = v->snapshot;
    struct span s;

    if (!take_head(a, &bytes))
        return false;
    s = cut_off(&bytes, a->left);
    a->left -= s.len;
    if (s.len > 0 && !post(v, PIECE_BYTES, s))
        return false;
    s = cut_off(&bytes, sizeof(a->crc) - a->crc_have);
    memcpy(a->crc + a->crc_have, s.ptr, s.len);
    a->crc_have += s.len;
    if (bytes.len > 0)
        return false;
    if (a->waiting > LIMIT_SNAPSHOT_WAITING)
        httpd_pause_body(&v->conn);
    return true;
}

/* NULL: it is what it should be, and ready for the engine. */
static const char *check(struct incoming_request *v)
{
    struct snapshot_receiver *a = v->snapshot;
    const struct snapshot_mark *mark;
    struct frame *f;
    uint32_t crc;
    struct err e;

    if (a->crc_have < sizeof(a->crc))
        return "snapshot cut off";
    if (frame_decode(span_make(a->head, a->head_have), &f, &e) != 0)
        return "message of the snapshot not understood";
    a->in.frame = f;
    if (f->from != a->in.from || f->to != server_of(v)->conf->member_id ||
        f->type != FRAME_MESSAGE || f->message->type != PEER_SNAPSHOT)
        return "message of the snapshot is another's";
    mark = f->message->snapshot.mark;
    if (mark->index != a->in.id.index || mark->term != a->in.id.term)
        return "message of another snapshot";
    memcpy(&crc, a->crc, sizeof(crc));
    a->in.crc = le32toh(crc);
    return NULL;
}

void snapshot_receiver_end(struct incoming_request *v)
{
    const char *wrong = check(v);

    CP_ASSERT(!v->snapshot->ended);
    if (wrong != NULL)
        incoming_request_reply(v, 400, wrong);
    else if (post(v, PIECE_END, SPAN("")))
        v->snapshot->ended = true;
    else
        httpd_close(&v->conn);
}

static void snapshot_receiver_free(struct peer_server *g, struct snapshot_receiver *a)
{
    if (g->snapshot == a)
        g->snapshot = NULL;
    httpd_worker(g->httpd, 0)->awaited--;
    frame_free(a->in.frame);
    mem_free(a);
}

void snapshot_receiver_leave(struct incoming_request *v)
{
    struct snapshot_receiver *a = v->snapshot;

    if (!a->ended)
        give_up(a, "it broke off");
    a->request = NULL;
    v->snapshot = NULL;
    if (a->done)
        snapshot_receiver_free(server_of(v), a);
}

void snapshot_receiver_credit(struct peer_server *g, struct piece *p)
{
    struct snapshot_receiver *a = CP_CONTAINER_OF(p->in, struct snapshot_receiver, in);
    bool written = p->mail.kind == PIECE_END, last = written || p->mail.kind == PIECE_ABORT;

    a->waiting -= p->n;
    if (p->rc != 0 && a->rc == 0) {
        a->rc = p->rc;
        log_seldom(LOG_ERROR, "snapshot.not_received", LOG_MEMBER("from", a->in.from),
                   LOG_U("index", a->in.id.index), LOG_S("reason", a->in.err.text),
                   LOG_S("do", "copse retries; if this goes on, check the network, and the disk "
                               "and the memory of this member"));
    }
    mem_free(p);
    if (last)
        a->done = true;
    if (a->request == NULL) {
        if (last)
            snapshot_receiver_free(g, a);
        return;
    }
    if (written)
        incoming_request_reply(a->request, a->rc == 0 ? 204 : 500,
                               a->rc == 0 ? "" : a->in.err.text);
    else if (a->rc != 0 && !a->ended)
        httpd_close(&a->request->conn);
    else if (a->waiting < LIMIT_SNAPSHOT_WAITING / 2)
        httpd_continue_body(&a->request->conn);
}
