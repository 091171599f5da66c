/* Mail queue: messages that one thread keeps for later, oldest first. A zeroed queue is empty. */
#pragma once

#include "base/mailbox.h"

struct mail_queue {
    struct mail *first, *last;
};

static inline void mail_queue_add(struct mail_queue *q, struct mail *mail)
{
    mail->next = NULL;
    if (q->first == NULL)
        q->first = mail;
    else
        q->last->next = mail;
    q->last = mail;
}

/* Removes and returns the oldest message, or NULL. */
static inline struct mail *mail_queue_take(struct mail_queue *q)
{
    struct mail *mail = q->first;
    if (mail != NULL)
        q->first = mail->next;
    return mail;
}

/* Empties Q and returns what it held, so that a loop over that may add to Q again. */
static inline struct mail_queue mail_queue_take_all(struct mail_queue *q)
{
    struct mail_queue all = *q;
    q->first = NULL;
    return all;
}
