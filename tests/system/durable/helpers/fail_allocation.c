/* For LD_PRELOAD with glibc: allocation number ALLOCATION fails. It then removes the file that
 * UNREACHED names, which tells the test that the program makes that many allocations. */
#include <dlfcn.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

/* dlsym cannot find these for us, because it allocates. */
void *real_malloc(size_t size) __asm__("__libc_malloc");
void *real_calloc(size_t nmemb, size_t size) __asm__("__libc_calloc");
void *real_realloc(void *ptr, size_t size) __asm__("__libc_realloc");

typedef int curl_start(long flags, void *allocate, void *release, void *resize, void *copy,
                       void *allocate_zeros);
curl_start curl_global_init_mem;

static atomic_long left;
static const char *unreached;

__attribute__((constructor)) static void read_settings(void)
{
    const char *number = getenv("ALLOCATION");

    unreached = getenv("UNREACHED");
    left = number != NULL ? strtol(number, NULL, 10) : 0;
    unsetenv("LD_PRELOAD"); /* not for the commands that the program runs */
}

static bool fails(void)
{
    if (--left != 0)
        return false;
    unlink(unreached);
    errno = ENOMEM;
    return true;
}

void *malloc(size_t size)
{
    return fails() ? NULL : real_malloc(size);
}

void *calloc(size_t nmemb, size_t size)
{
    return fails() ? NULL : real_calloc(nmemb, size);
}

void *realloc(void *ptr, size_t size)
{
    return fails() ? NULL : real_realloc(ptr, size);
}

/* The start of libcurl is spared, because its 1500 allocations are the same for every command. */
int curl_global_init_mem(long flags, void *allocate, void *release, void *resize, void *copy,
                         void *allocate_zeros)
{
    long before = atomic_exchange(&left, 0);
    curl_start *start = (curl_start *)dlsym(RTLD_NEXT, "curl_global_init_mem");
    int rc = start(flags, allocate, release, resize, copy, allocate_zeros);

    left = before;
    return rc;
}
