#include "api/watch/shared_pin.h"

#include "base/mem.h"
#include "data/store/read.h"

void shared_pins_init(struct shared_pins *p)
{
    p->newest = NULL;
    pthread_mutex_init(&p->lock, NULL);
}

void shared_pins_fini(struct shared_pins *p)
{
    CP_ASSERT(p->newest == NULL);
    pthread_mutex_destroy(&p->lock);
}

static struct shared_pin *pin_now(struct store *store, unsigned slot, uint64_t second)
{
    const struct version *v = store_pin(store, slot);
    int pin = store_pin_keep(store, slot);
    if (pin < 0) {
        store_unpin(store, slot);
        return NULL;
    }
    struct shared_pin *s = mem_alloc(sizeof *s);
    *s = (struct shared_pin){.version = v, .second = second, .pin = pin};
    return s;
}

struct shared_pin *shared_pin_take(struct shared_pins *p, struct store *store, unsigned slot,
                                   uint64_t second, uint64_t least)
{
    pthread_mutex_lock(&p->lock);
    struct shared_pin *s = p->newest;
    if (s == NULL || s->second != second || version_index(s->version) < least) {
        s = pin_now(store, slot, second);
        p->newest = s != NULL ? s : p->newest;
    }
    if (s != NULL)
        s->holders++;
    pthread_mutex_unlock(&p->lock);
    return s;
}

void shared_pin_release(struct shared_pins *p, struct store *store, struct shared_pin *pin)
{
    pthread_mutex_lock(&p->lock);
    bool last = --pin->holders == 0;
    if (last && p->newest == pin)
        p->newest = NULL;
    pthread_mutex_unlock(&p->lock);
    if (!last)
        return;
    store_pin_release(store, pin->pin);
    mem_free(pin);
}
