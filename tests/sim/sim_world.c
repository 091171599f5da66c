#include "sim.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>

static struct world the_world;
struct world *const sim = &the_world;

uint64_t sim_random(void)
{
    return simulation_random(&sim->random);
}

unsigned sim_below(unsigned n)
{
    return n > 0 ? (unsigned)((sim_random() >> 33) % n) : 0;
}

bool sim_chance(unsigned permille)
{
    return sim_below(1000) < permille;
}

void sim_push(struct event_item e)
{
    agenda_push(&sim->agenda, e.at, &e, sizeof(e));
}

bool sim_pop(struct event_item *out)
{
    return agenda_pop(&sim->agenda, out, sizeof(*out));
}

void sim_drop(struct event_item *e)
{
    peer_message_free(e->message);
    mem_free(e->mark);
}

void sim_fail(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(sim->why, sizeof sim->why, fmt, args);
    va_end(args);
    longjmp(sim->broken, 1);
}

void sim_say(int level, const char *fmt, ...)
{
    va_list args;
    if (sim->opt.verbose < level)
        return;
    printf("%6llu ", (unsigned long long)sim->now);
    va_start(args, fmt);
    vprintf(fmt, args);
    va_end(args);
    putchar('\n');
}
