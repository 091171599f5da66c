#include "engines.h"

#include <stdarg.h>
#include <stdio.h>

static struct sim_world the_world;
struct sim_world *const sim = &the_world;

uint64_t sim_random(void)
{
    return simulation_random(&sim->random);
}

uint64_t sim_below(uint64_t n)
{
    return n > 0 ? (sim_random() >> 11) % n : 0;
}

bool sim_chance(unsigned permille)
{
    return sim_below(1000) < permille;
}

uint64_t sim_hash(uint64_t h, struct span s)
{
    uint64_t word;
    size_t i = 0;
    for (; i + 8 <= s.len; i += 8) {
        memcpy(&word, s.ptr + i, 8);
        h = sim_mix(h, word);
    }
    word = s.len;
    for (; i < s.len; i++)
        word = word << 8 | (unsigned char)s.ptr[i];
    return sim_mix(h, word);
}

void sim_push(struct item it)
{
    agenda_push(&sim->agenda, it.at, &it, sizeof(it));
}

bool sim_pop(struct item *out)
{
    return agenda_pop(&sim->agenda, out, sizeof(*out));
}

void sim_fail(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(sim->why, sizeof(sim->why), fmt, args);
    va_end(args);
    longjmp(sim->broken, 1);
}

void sim_say(int level, const char *fmt, ...)
{
    va_list args;
    if (sim->opt.verbose < level)
        return;
    printf("%10.4f ", (double)sim->now / (double)SECOND);
    va_start(args, fmt);
    vprintf(fmt, args);
    va_end(args);
    putchar('\n');
}
