#include "data/store/history/past_holes.h"

#include "base/num.h"
#include "data/store/history/past_edit.h"
#include "data/store/path.h"

#include <stdlib.h>

#define HEAVY_PATHS_MIN 3

const struct past_hole *past_holes_next(const struct past_rule *rule, const struct past_hole *hole)
{
    const struct past_holes *holes = rule->holes;
    if (holes == NULL)
        return NULL;
    for (hole = hole != NULL ? hole + 1 : holes->hole; hole < holes->hole + holes->n; hole++)
        if (hole->until > rule->oldest)
            return hole;
    return NULL;
}

struct span past_holes_shorten(struct span path)
{
    while (path.len > PAST_HOLE_PATH_BYTES)
        path = path_parent(path);
    return path;
}

static void set_path(struct past_hole *hole, struct span path)
{
    hole->path_len = (uint32_t)path.len;
    memcpy(hole->path, path.ptr, path.len);
}

struct past_hole past_holes_make(struct span path, const struct past_change *last)
{
    struct past_hole hole = {.until = last->txn_last, .until_ns = last->wall_ns};
    set_path(&hole, past_holes_shorten(path));
    return hole;
}

/* ---- the heaviest path ---- */

static int by_path(const void *a, const void *b)
{
    return key_path_order(*(const struct span *)a, *(const struct span *)b);
}

void past_holes_sort(struct span *paths, size_t n)
{
    qsort(paths, n, sizeof *paths, by_path);
}

/* The child of DIR that PATH, which is below DIR, lies within. */
static struct span child_towards(struct span dir, struct span path)
{
    const char *end = memchr(path.ptr + dir.len + 1, '/', path.len - dir.len - 1);
    return end != NULL ? span_make(path.ptr, (size_t)(end - path.ptr)) : path;
}

struct span past_holes_find_heaviest(const struct span *paths, size_t n)
{
    struct span heaviest = SPAN("/");
    for (;;) {
        const struct span dir = heaviest, *end = paths + n;
        n = HEAVY_PATHS_MIN - 1;
        for (const struct span *first = paths, *next; first < end; first = next) {
            next = first + 1;
            if (first->len == dir.len)
                continue;
            struct span child = child_towards(dir, *first);
            while (next < end && path_within(*next, child))
                next++;
            if ((size_t)(next - first) > n) {
                heaviest = child;
                paths = first;
                n = (size_t)(next - first);
            }
        }
        if (heaviest.len == dir.len)
            return dir;
    }
}

/* ---- adding ---- */

void past_holes_append(struct draft *d, struct past_rule *rule, const struct past_hole *hole)
{
    size_t n = rule->holes != NULL ? rule->holes->n : 0;
    struct past_holes *holes = draft_new_block(d, sizeof *holes + (n + 1) * sizeof *hole);
    if (n > 0)
        memcpy(holes->hole, rule->holes->hole, n * sizeof *hole);
    holes->hole[n] = *hole;
    holes->n = n + 1;
    past_edit_set_holes(d, rule, holes);
}

/* Lists the paths of the holes that do not lie within PATH. Returns their number. */
static size_t list_others(const struct past_rule *rule, struct span path,
                          struct span others[PAST_HOLES_MAX])
{
    size_t n = 0;
    for (const struct past_hole *h = NULL; (h = past_holes_next(rule, h)) != NULL;)
        if (!path_within(past_hole_path(h), path))
            others[n++] = past_hole_path(h);
    return n;
}

/* Gives RULE a new table, in which MERGED has taken in the holes within its path. */
static void merge(struct draft *d, struct past_rule *rule, struct past_hole merged)
{
    struct span others[PAST_HOLES_MAX];
    size_t n = list_others(rule, past_hole_path(&merged), others) + 1;
    struct past_holes *holes = draft_new_block(d, sizeof *holes + n * sizeof merged);
    holes->n = 0;
    for (const struct past_hole *h = NULL; (h = past_holes_next(rule, h)) != NULL;) {
        if (!path_within(past_hole_path(h), past_hole_path(&merged))) {
            holes->hole[holes->n++] = *h;
            continue;
        }
        merged.until = num_max(merged.until, h->until);
        if (merged.until_ns < h->until_ns)
            merged.until_ns = h->until_ns;
    }
    holes->hole[holes->n++] = merged;
    past_edit_set_holes(d, rule, holes);
}

/* Returns false if RULE has too many holes beside PATH, and no directory has several of them. */
static bool make_room(struct draft *d, struct past_rule *rule, struct span path)
{
    struct span others[PAST_HOLES_MAX];
    if (list_others(rule, path, others) < PAST_HOLES_MAX)
        return true;
    past_holes_sort(others, PAST_HOLES_MAX);
    struct span dir = past_holes_find_heaviest(others, PAST_HOLES_MAX);
    if (path_is_root(dir))
        return false;
    struct past_hole wider = {.until_ns = INT64_MIN};
    set_path(&wider, dir);
    merge(d, rule, wider);
    return true;
}

static bool is_covered(const struct past_rule *rule, const struct past_hole *hole)
{
    for (const struct past_hole *h = NULL; (h = past_holes_next(rule, h)) != NULL;)
        if (h->until >= hole->until && path_within(past_hole_path(hole), past_hole_path(h)))
            return true;
    return hole->until <= rule->oldest;
}

void past_holes_add(struct draft *d, struct past_rule *rule, const struct past_hole *hole)
{
    if (is_covered(rule, hole))
        return;
    if (!path_is_root(past_hole_path(hole)) && make_room(d, rule, past_hole_path(hole))) {
        merge(d, rule, *hole);
        return;
    }
    past_edit_drop_until(d, rule, hole->until);
    rule->is_whole = false;
    if (rule->oldest_ns < hole->until_ns)
        rule->oldest_ns = hole->until_ns;
}
