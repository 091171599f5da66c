#include "base/memory/memory.h"

#include "base/num.h"

#include <inttypes.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* One of the places that the limits of control groups lie in. */
struct hierarchy {
    const char *folder, *file;
};
static const struct hierarchy version_1 = {"/sys/fs/cgroup/memory", "memory.limit_in_bytes"};
static const struct hierarchy version_2 = {"/sys/fs/cgroup", "memory.max"};
/* Above this one the kernel slows the group down until it all but stands still. */
static const struct hierarchy version_2_high = {"/sys/fs/cgroup", "memory.high"};

/* "max", or no such file: no limit. */
static uint64_t read_limit(const char *root, const struct hierarchy *h, const char *group)
{
    char path[PATH_MAX];
    uint64_t limit = UINT64_MAX;

    if (snprintf(path, sizeof(path), "%s%s%s/%s", root, h->folder, group, h->file) >=
        (int)sizeof(path))
        return limit;
    FILE *f = fopen(path, "re");
    if (f == NULL)
        return limit;
    if (fscanf(f, "%" SCNu64, &limit) != 1)
        limit = UINT64_MAX;
    fclose(f);
    return limit;
}

/* The limits of all groups above count as well. In a container the group's own folder is the root,
 * whatever its name outside is. */
static uint64_t least_above(const char *root, const struct hierarchy *h, const char *name)
{
    uint64_t least = read_limit(root, h, "");
    char group[PATH_MAX];

    snprintf(group, sizeof(group), "%s", name);
    for (char *slash; (slash = strrchr(group, '/')) != NULL; *slash = '\0') {
        uint64_t limit = read_limit(root, h, group);

        least = limit < least ? limit : least;
    }
    return least;
}

uint64_t memory_limit(const char *root)
{
    uint64_t least = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    char line[PATH_MAX];

    if (snprintf(line, sizeof(line), "%s/proc/self/cgroup", root) >= (int)sizeof(line))
        return least;
    FILE *f = fopen(line, "re");
    while (f != NULL && fgets(line, sizeof(line), f) != NULL) { /* number:controllers:group */
        char *controllers = strchr(line, ':');
        char *group = controllers != NULL ? strchr(controllers + 1, ':') : NULL;

        if (group == NULL)
            continue;
        *group++ = '\0';
        group[strcspn(group, "\n")] = '\0';
        bool second = controllers[1] == '\0';
        if (!second && strcmp(controllers, ":memory") != 0)
            continue;
        least = num_min(least, least_above(root, second ? &version_2 : &version_1, group));
        if (second)
            least = num_min(least, least_above(root, &version_2_high, group));
    }
    if (f != NULL)
        fclose(f);
    return least;
}

uint64_t memory_resident(void)
{
    uint64_t pages;
    FILE *f = fopen("/proc/self/statm", "re");

    if (f == NULL)
        return 0;
    if (fscanf(f, "%*u %" SCNu64, &pages) != 1)
        pages = 0;
    fclose(f);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}
