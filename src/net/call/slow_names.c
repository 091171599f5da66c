#include "net/call/slow_names.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define QUICK_MS 300 /* leaves a call most of its time to connect */

struct name {
    char host[SLOW_NAMES_HOST_BYTES];           /* does not change during a look-up */
    char addresses[SLOW_NAMES_ADDRESSES_BYTES]; /* empty: unknown */
    bool is_slow, is_taken_over, is_looked_up;
};

/* It is never freed: a look-up cannot be cancelled. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t answered;
    struct name names[SLOW_NAMES_MAX];
    unsigned added; /* ever; the table is a ring */
} table = {.lock = PTHREAD_MUTEX_INITIALIZER, .answered = PTHREAD_COND_INITIALIZER};

static struct name *find(const char *host)
{
    for (unsigned i = 0; i < table.added && i < SLOW_NAMES_MAX; i++) {
        if (strcmp(table.names[i].host, host) == 0)
            return &table.names[i];
    }
    return NULL;
}

/* Returns NULL if there is no room just now. */
static struct name *find_or_add(const char *host)
{
    struct name *name = find(host);

    if (name != NULL)
        return name;
    name = &table.names[table.added++ % SLOW_NAMES_MAX];
    if (name->is_looked_up)
        return NULL;
    *name = (struct name){0};
    snprintf(name->host, sizeof(name->host), "%s", host);
    return name;
}

/* Leaves it out if it does not fit. */
static void add_address(struct name *name, const char *address)
{
    size_t used = strlen(name->addresses), room = sizeof(name->addresses) - used;
    int bytes = snprintf(name->addresses + used, room, strchr(address, ':') ? "%s[%s]" : "%s%s",
                         used > 0 ? "," : "", address);

    if ((size_t)bytes >= room)
        name->addresses[used] = '\0';
}

static void *look_up(void *argument)
{
    struct name *name = argument;
    struct addrinfo *all = NULL;
    char address[NI_MAXHOST];
    uint64_t begin_ms = clock_mono_ms();
    int rc = getaddrinfo(name->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);

    pthread_mutex_lock(&table.lock);
    if (rc == 0 || rc == EAI_NONAME) /* otherwise no name server has answered */
        name->addresses[0] = '\0';
    for (const struct addrinfo *a = all; a != NULL; a = a->ai_next) {
        if (getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof(address), NULL, 0,
                        NI_NUMERICHOST) == 0)
            add_address(name, address);
    }
    name->is_slow = clock_mono_ms() - begin_ms > QUICK_MS;
    name->is_looked_up = false;
    pthread_cond_broadcast(&table.answered);
    pthread_mutex_unlock(&table.lock);
    if (all != NULL)
        freeaddrinfo(all);
    return NULL;
}

/* Without a thread, the next call tries again. */
static void start_look_up(struct name *name)
{
    pthread_t thread;

    if (name->is_looked_up || thread_start(&thread, "look-up", look_up, name, NULL) != 0)
        return;
    name->is_looked_up = true;
    pthread_detach(thread);
}

bool slow_names_find(const char *host, char addresses[SLOW_NAMES_ADDRESSES_BYTES])
{
    pthread_mutex_lock(&table.lock);

    struct name *name = find(host);

    addresses[0] = '\0';
    if (name != NULL && (name->is_slow || name->is_taken_over)) {
        memcpy(addresses, name->addresses, sizeof(name->addresses));
        start_look_up(name);
    }
    pthread_mutex_unlock(&table.lock);
    return addresses[0] != '\0';
}

void slow_names_reached(const char *host, const char *address)
{
    pthread_mutex_lock(&table.lock);

    struct name *name = find_or_add(host);

    /* Otherwise our own look-up may have a newer answer. */
    if (name != NULL && !name->is_slow && !name->is_taken_over) {
        name->addresses[0] = '\0';
        add_address(name, address);
    }
    pthread_mutex_unlock(&table.lock);
}

static bool awaits_addresses(const struct name *name)
{
    return name != NULL && name->is_looked_up && name->addresses[0] == '\0';
}

/* Returns the name, or NULL if it was forgotten meanwhile. The caller holds the lock. */
static struct name *wait_for_addresses(const char *host, unsigned wait_ms)
{
    struct timespec end;

    clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_nsec += (long)wait_ms * NS_PER_MS;
    end.tv_sec += end.tv_nsec / NS_PER_S;
    end.tv_nsec %= NS_PER_S;
    while (wait_ms > 0 && awaits_addresses(find(host)) &&
           pthread_cond_clockwait(&table.answered, &table.lock, CLOCK_MONOTONIC, &end) == 0)
        continue;
    return find(host);
}

bool slow_names_timed_out(const char *host, unsigned wait_s)
{
    log_seldom(LOG_WARN, "dns.slow", LOG_S("name", host),
               LOG_S("do", "check the name servers; until then the last known address is used"));
    pthread_mutex_lock(&table.lock);

    struct name *name = find_or_add(host);

    if (name != NULL) {
        name->is_slow = true;
        start_look_up(name);
    }
    name = wait_for_addresses(host, wait_s * 1000);

    bool is_known = name != NULL && name->addresses[0] != '\0';

    pthread_mutex_unlock(&table.lock);
    return is_known;
}

void slow_names_take_over(const char *host)
{
    pthread_mutex_lock(&table.lock);

    struct name *name = find_or_add(host);
    bool is_late = false;

    if (name != NULL) {
        name->is_taken_over = true;
        start_look_up(name);
        is_late = !name->is_slow && awaits_addresses(wait_for_addresses(host, QUICK_MS));
    }
    pthread_mutex_unlock(&table.lock);
    if (is_late)
        (void)slow_names_timed_out(host, 0);
}
