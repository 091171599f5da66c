#include "server/peer/snapshot_writer.h"

#include "base/crc32c.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "base/thread.h"
#include "cluster/engine/engine.h"
#include "data/codec/load.h"

#include <poll.h>

struct snapshot_writer {
    /* Fixed. */
    struct snapshot_writer_conf conf;
    pthread_t thread;
    struct mailbox mailbox;
    /* Atomic: snapshot_writer_stop sets. */
    atomic_bool stop;
};

static int finish(struct snapshot_writer *d, struct incoming *in)
{
    int rc;

    if (in->err.code != 0)
        return in->err.code;
    if (in->written_crc != in->crc)
        return err_set(&in->err, ERR_CORRUPT, "checksum %08x, sent was %08x", in->written_crc,
                       in->crc);
    if (load_finish_check(in->check, &in->err) != 0)
        return err_wrap(&in->err, "the sender's snapshot arrived intact, but cannot be loaded. Take "
                                  "a backup, run copse verify on the sender, and restart it");
    rc = snapfile_commit(&in->writer, &in->err);
    if (rc != 0)
        return rc;
    log_info("snapshot.received", LOG_MEMBER("from", in->from), LOG_U("index", in->id.index),
             LOG_U("bytes", in->size));
    engine_receive(d->conf.engine, in->frame);
    in->frame = NULL;
    return 0;
}

static void release(struct incoming *in)
{
    snapfile_abort(&in->writer);
    load_free(in->check);
    in->check = NULL;
}

static int take_bytes(struct incoming *in, struct span bytes)
{
    /* finish reports a failure, once the checksum shows whether the network is to blame. */
    int reported_later CP_UNUSED = load_feed(in->check, bytes, NULL);

    in->written_crc = crc32c(in->written_crc, bytes.ptr, bytes.len);
    return snapfile_write(in->writer, bytes.ptr, bytes.len, &in->err);
}

static int work(struct snapshot_writer *d, struct piece *p)
{
    struct incoming *in = p->in;

    switch ((enum piece_kind)p->mail.kind) {
    case PIECE_BEGIN:
        in->check = load_new_check();
        return snapfile_begin(&in->writer, d->conf.io, d->conf.snap_dir, in->id, &in->err);
    case PIECE_BYTES:
        if (in->err.code != 0)
            return in->err.code;
        return take_bytes(in, span_make(p->bytes, p->n));
    case PIECE_END: {
        int rc = finish(d, in);

        release(in);
        return rc;
    }
    case PIECE_ABORT:
        release(in);
        return 0;
    }
    CP_NEVER("a piece of no kind");
}

static void take_pieces(struct snapshot_writer *d)
{
    for (struct mail *m = mailbox_take(&d->mailbox), *next; m != NULL; m = next) {
        struct piece *p = CP_CONTAINER_OF(m, struct piece, mail);

        next = m->next;
        p->rc = work(d, p);
        m->next = NULL;
        mailbox_post_chain(d->conf.back, m);
    }
}

static void *snapshot_writer_main(void *writer)
{
    struct snapshot_writer *d = writer;

    while (!atomic_load(&d->stop)) {
        take_pieces(d);
        if (mailbox_sleep_begin(&d->mailbox)) {
            struct pollfd fd = {.fd = d->mailbox.wake_fd, .events = POLLIN};

            (void)poll(&fd, 1, -1);
            mailbox_sleep_end(&d->mailbox);
        }
    }
    return NULL;
}

int snapshot_writer_start(struct snapshot_writer **out, const struct snapshot_writer_conf *conf,
                          struct err *e)
{
    struct snapshot_writer *d = mem_zalloc(sizeof(*d));
    int rc;

    d->conf = *conf;
    rc = mailbox_init(&d->mailbox, LIMIT_ENGINE_MAIL);
    if (rc < 0) {
        mem_free(d);
        return err_sys(e, -rc, "peer: eventfd");
    }
    rc = thread_start(&d->thread, "snapshot-writer", snapshot_writer_main, d, e);
    if (rc != 0) {
        mailbox_fini(&d->mailbox);
        mem_free(d);
        return rc;
    }
    *out = d;
    return 0;
}

void snapshot_writer_stop(struct snapshot_writer *d)
{
    if (d == NULL)
        return;
    atomic_store(&d->stop, true);
    mailbox_wake(&d->mailbox);
    pthread_join(d->thread, NULL);
    mailbox_fini(&d->mailbox);
    mem_free(d);
}

void snapshot_writer_post(struct snapshot_writer *d, struct piece *p)
{
    p->mail.next = NULL;
    mailbox_post_chain(&d->mailbox, &p->mail);
}
