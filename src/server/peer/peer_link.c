#include "server/peer/peer_link.h"

#include "base/mem.h"
#include "base/metric.h"
#include "base/num.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define KEEP_BYTES     1048576 /* of the encoded frames' memory */
#define CHUNK_BYTES    262144
#define SEND_NOW_BYTES 65536 /* a larger frame would hold up the engine */

struct peer_link *peer_link_new(const struct wire_peer *peer)
{
    struct peer_link *l = mem_zalloc(sizeof(*l));

    l->id = peer->id;
    l->n_urls = peer->n_urls;
    for (unsigned i = 0; i < l->n_urls; i++) {
        l->urls[i] = mem_alloc(peer->urls[i].len + 1);
        memcpy(l->urls[i], peer->urls[i].ptr, peer->urls[i].len);
        l->urls[i][peer->urls[i].len] = '\0';
    }
    atomic_init(&l->refs, 1);
    list_init(&l->place);
    pthread_mutex_init(&l->lock, NULL);
    l->socket = -1;
    return l;
}

struct peer_link *peer_link_ref(struct peer_link *l)
{
    atomic_fetch_add_explicit(&l->refs, 1, memory_order_relaxed);
    return l;
}

void peer_link_unref(struct peer_link *l)
{
    if (l == NULL || atomic_fetch_sub_explicit(&l->refs, 1, memory_order_acq_rel) > 1)
        return;
    peer_link_clear(l);
    pthread_mutex_destroy(&l->lock);
    buf_fini(&l->out);
    for (unsigned i = 0; i < l->n_urls; i++)
        mem_free(l->urls[i]);
    mem_free(l);
}

bool peer_link_has_urls(const struct peer_link *l, const struct wire_peer *peer)
{
    if (l->n_urls != peer->n_urls)
        return false;
    for (unsigned i = 0; i < l->n_urls; i++)
        if (!span_eq(span_of(l->urls[i]), peer->urls[i]))
            return false;
    return true;
}

/* A link is up before it ceases to be bridged, so this order leaves no gap. */
bool peer_link_is_connected(const struct peer_link *l)
{
    return atomic_load(&l->is_bridged) || atomic_load(&l->up);
}

#define LOADING_MS 30000

void peer_link_delivered(struct peer_link *l, const struct sent_snapshot *s, uint64_t now_ms)
{
    l->delivered = *s;
    l->delivered_ms = now_ms;
    l->delivered_downs = metric_get(&l->downs);
}

bool peer_link_has_snapshot(const struct peer_link *l, const struct sent_snapshot *s,
                            uint64_t now_ms)
{
    const struct sent_snapshot *d = &l->delivered;

    return d->index == s->index && d->term == s->term && d->leader_term == s->leader_term &&
           l->delivered_downs == metric_get(&l->downs) && now_ms < l->delivered_ms + LOADING_MS;
}

/* ---- frames: with the lock, or without a socket ---- */

static struct frame *take(struct peer_link *l)
{
    struct frame *f = CP_CONTAINER_OF(mail_queue_take(&l->frames), struct frame, mail);

    atomic_fetch_sub_explicit(&l->waiting, frame_bytes(f), memory_order_relaxed);
    return f;
}

static bool is_idle(const struct peer_link *l)
{
    return l->frames.first == NULL && l->out_at == l->out.len;
}

/* Encodes about ROOM bytes. For the socket they become one chunk; libcurl makes its own. */
static void refill(struct peer_link *l, size_t room)
{
    size_t bytes = 0;
    struct mail *end;

    buf_shrink(&l->out, KEEP_BYTES);
    l->out_at = 0;
    for (end = l->frames.first; end != NULL && bytes < room; end = end->next)
        bytes += frame_bytes(CP_CONTAINER_OF(end, struct frame, mail));
    if (l->socket >= 0)
        buf_printf(&l->out, "%zx\r\n", bytes);
    while (l->frames.first != end) {
        struct frame *f = take(l);

        frame_encode(f, &l->out);
        frame_free(f);
    }
    if (l->socket >= 0)
        buf_lit(&l->out, "\r\n");
    metric_count(&l->sent_bytes, bytes);
}

/* After a failure the socket wakes the sender's thread: it has room again, or it has hung up. */
static void write_socket(struct peer_link *l)
{
    while (!is_idle(l)) {
        if (l->out_at == l->out.len)
            refill(l, CHUNK_BYTES);

        ssize_t n = send(l->socket, l->out.ptr + l->out_at, l->out.len - l->out_at,
                         MSG_DONTWAIT | MSG_NOSIGNAL);

        if (n < 0)
            return;
        l->out_at += (size_t)n;
    }
}

/* ---- engine thread ---- */

bool peer_link_send_now(struct peer_link *l, struct frame *f)
{
    if (frame_bytes(f) > SEND_NOW_BYTES || pthread_mutex_trylock(&l->lock) != 0)
        return false;

    bool takes = l->socket >= 0 && is_idle(l);

    if (takes) {
        mail_queue_add(&l->frames, &f->mail);
        write_socket(l);
    }
    pthread_mutex_unlock(&l->lock);
    return takes;
}

/* ---- sender's thread ---- */

void peer_link_use_socket(struct peer_link *l, int fd)
{
    pthread_mutex_lock(&l->lock);
    l->socket = fd;
    pthread_mutex_unlock(&l->lock);
}

void peer_link_write(struct peer_link *l)
{
    pthread_mutex_lock(&l->lock);
    write_socket(l);
    pthread_mutex_unlock(&l->lock);
}

void peer_link_queue(struct peer_link *l, struct frame *f)
{
    pthread_mutex_lock(&l->lock);
    mail_queue_add(&l->frames, &f->mail);
    pthread_mutex_unlock(&l->lock);
}

void peer_link_pass_frames(struct peer_link *from, struct peer_link *to)
{
    while (from->frames.first != NULL) {
        struct frame *f = take(from);

        atomic_fetch_add_explicit(&to->waiting, frame_bytes(f), memory_order_relaxed);
        peer_link_queue(to, f);
    }
}

bool peer_link_is_idle(struct peer_link *l)
{
    pthread_mutex_lock(&l->lock);

    bool idle = is_idle(l);

    pthread_mutex_unlock(&l->lock);
    return idle;
}

void peer_link_clear(struct peer_link *l)
{
    pthread_mutex_lock(&l->lock);
    if (l->socket >= 0)
        close(l->socket);
    l->socket = -1;
    while (l->frames.first != NULL)
        frame_free(take(l));
    buf_clear(&l->out);
    l->out_at = 0;
    pthread_mutex_unlock(&l->lock);
}

size_t peer_link_read(void *link, char *bytes, size_t n)
{
    struct peer_link *l = link;

    if (l->ends_ms != 0 && peer_link_is_idle(l))
        return 0;
    if (l->socket >= 0 || l->former != NULL || is_idle(l)) {
        l->starved = true;
        return CURL_READFUNC_PAUSE;
    }
    if (l->out_at == l->out.len)
        refill(l, n);

    size_t len = num_min(l->out.len - l->out_at, n);

    memcpy(bytes, l->out.ptr + l->out_at, len);
    l->out_at += len;
    return len;
}
