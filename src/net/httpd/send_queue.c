#include "base/memory_budget.h"
#include "net/httpd/httpd_priv.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

static void count(struct send_queue *queue, struct memory_budget *memory, size_t bytes)
{
    if (bytes > queue->counted_bytes)
        atomic_fetch_add(&memory->queued_bytes, bytes - queue->counted_bytes);
    else if (bytes < queue->counted_bytes)
        atomic_fetch_sub(&memory->queued_bytes, queue->counted_bytes - bytes);
    queue->counted_bytes = bytes;
}

void send_queue_measure(struct send_queue *queue, const struct httpd *h, int fd)
{
    int bytes = 0;

    if (h->conf.memory != NULL && ioctl(fd, SIOCOUTQ, &bytes) == 0)
        count(queue, h->conf.memory, (size_t)bytes);
}

void send_queue_limit(struct send_queue *queue, const struct httpd *h, int fd)
{
    if (h->conf.memory == NULL)
        return;
    send_queue_measure(queue, h, fd);

    unsigned connections = atomic_load_explicit(&h->connections, memory_order_relaxed);
    int bytes = (int)memory_for_unsent(h->conf.memory, connections);

    /* If the socket refuses the option, the response still works. */
    if (bytes != queue->max_bytes)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
    queue->max_bytes = bytes;
}

void send_queue_forget(struct send_queue *queue, const struct httpd *h)
{
    if (h->conf.memory != NULL)
        count(queue, h->conf.memory, 0);
}
