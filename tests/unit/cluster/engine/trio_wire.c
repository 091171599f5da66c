/* trio_wire: joins the members of a trio in memory. */
#include "trio_wire.h"

#include "base/mem.h"
#include "cluster/engine/status.h"
#include "cluster/wire/frame.h"
#include "cluster/wire/transport.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

/* What is called on engine threads asserts with CP_ASSERT: Check speaks on the test's thread only.
 */
static struct trio_member *by_id(uint64_t id)
{
    for (unsigned i = 0; i < trio.n; i++)
        if (trio.m[i].id == id)
            return &trio.m[i];
    return NULL;
}

static unsigned place(const struct trio_member *m)
{
    return (unsigned)(m - trio.m);
}

/* Called by one thread, that of the engine of CTX. */
static void tell(void *ctx, const struct wire_peer *peers, unsigned n)
{
    struct trio_member *from = ctx;
    for (unsigned i = 0; i < trio.n; i++)
        from->knows[i] = false;
    for (unsigned i = 0; i < n; i++) {
        const struct trio_member *m = by_id(peers[i].id);
        if (m == NULL) /* a test made it up */
            continue;
        CP_ASSERT(peers[i].n_urls == 1);
        CP_ASSERT(span_eq(peers[i].urls[0], m->url));
        from->knows[place(m)] = true;
    }
}

/* The receiver gets bytes of its own, as from a real wire. */
static void own_bytes(struct frame *f)
{
    for (unsigned i = 0; f->type == FRAME_FORWARD && i < f->forward.n; i++) {
        struct blob *own = blob_copy(blob_span(f->forward.commands[i]));
        blob_unref(f->forward.commands[i]);
        f->forward.commands[i] = own;
    }
}

/* What the door of a peer says. */
static void say_removed(struct trio_member *m, uint64_t by)
{
    pthread_rwlock_rdlock(&m->lock);
    if (m->engine != NULL)
        engine_removed(m->engine, by);
    pthread_rwlock_unlock(&m->lock);
}

/* A thread for each member that runs, as a real wire has: who sends is in a turn of its engine, and
 * may not run one of another. */
static void *deliver(void *arg)
{
    struct trio_member *m = arg;
    for (bool last = false; !last;) {
        struct pollfd woken = {.fd = m->arrived.wake_fd, .events = POLLIN};
        last = atomic_load(&m->stops);
        for (struct mail *next, *mail = mailbox_take(&m->arrived); mail != NULL; mail = next) {
            next = mail->next;
            engine_receive(m->receiver, CP_CONTAINER_OF(mail, struct frame, mail));
        }
        if (!last && mailbox_sleep_begin(&m->arrived)) {
            CP_ASSERT(poll(&woken, 1, -1) == 1);
            mailbox_sleep_end(&m->arrived);
        }
    }
    return NULL;
}

void trio_wire_begin(struct trio_member *m, struct engine *to)
{
    m->receiver = to;
    m->stops = false;
    ck_assert_int_eq(mailbox_init(&m->arrived, 1), 0);
    ck_assert_int_eq(pthread_create(&m->deliverer, NULL, deliver, m), 0);
}

void trio_wire_end(struct trio_member *m)
{
    atomic_store(&m->stops, true);
    mailbox_wake(&m->arrived);
    ck_assert_int_eq(pthread_join(m->deliverer, NULL), 0);
    mailbox_fini(&m->arrived);
}

static bool pass(void *ctx, uint64_t to, struct frame **f)
{
    struct trio_member *from = ctx, *m = by_id(to);
    if (m == NULL || !from->knows[place(m)] || from->refuse[place(m)])
        return false;
    from->confirms += (*f)->type == FRAME_CONFIRM;
    pthread_rwlock_rdlock(&m->lock);
    bool up = m->engine != NULL, cut = from->cut[place(m)];
    if ((*f)->type == FRAME_FORWARD && from->forwards++ < trio.lost_forwards)
        cut = true;
    bool out = up && !cut && engine_was_removed(m->engine, from->id);
    own_bytes(*f);
    if (up && !cut && !out) {
        (*f)->mail.next = NULL;
        mailbox_post_chain(&m->arrived, &(*f)->mail);
    } else if (up) {
        frame_free(*f);
    }
    pthread_rwlock_unlock(&m->lock);
    if (out)
        say_removed(from, to);
    if (up)
        *f = NULL;
    return up;
}

static void copy_file(const char *from, const char *to)
{
    char piece[65536], part[128];
    ssize_t n;
    snprintf(part, sizeof(part), "%s.tmp", to);
    int in = open(from, O_RDONLY), out = open(part, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    CP_ASSERT(in >= 0 && out >= 0);
    while ((n = read(in, piece, sizeof(piece))) > 0)
        CP_ASSERT(write(out, piece, (size_t)n) == n);
    close(in);
    close(out);
    CP_ASSERT(rename(part, to) == 0);
}

/* Nobody takes a file for one that is down: its next start looks through the directory. */
static bool pass_snapshot(void *ctx, uint64_t to, struct frame **f)
{
    uint64_t index = (*f)->message->snapshot.mark->index, term = (*f)->message->snapshot.mark->term;
    struct trio_member *from = ctx, *m = by_id(to);
    char source[160], target[160];
    if (m == NULL || from->cut[place(m)])
        return false;
    snprintf(source, sizeof(source), "%s/member/snap/%016llx-%016llx.jsonl", from->path,
             (unsigned long long)index, (unsigned long long)term);
    snprintf(target, sizeof(target), "%s/member/snap/%016llx-%016llx.jsonl", m->path,
             (unsigned long long)index, (unsigned long long)term);
    pthread_rwlock_rdlock(&m->lock);
    bool up = m->engine != NULL;
    if (up)
        copy_file(source, target);
    pthread_rwlock_unlock(&m->lock);
    return up && pass(ctx, to, f);
}

struct wire *trio_wire(struct trio_member *m)
{
    struct wire *wire = mem_zalloc(sizeof(*wire));
    *wire = (struct wire){.peers = tell, .send = pass, .send_snapshot = pass_snapshot, .ctx = m};
    return wire;
}
