#include "api/common/watch_spec.h"

#include "base/mem.h"
#include "data/watch/registry.h"

void watch_spec_add(struct watch_spec *w, struct span key, bool recursive)
{
    unsigned n = w->n_watchers + 1;
    if (key.len > 1 && key.ptr[key.len - 1] == '/')
        key.len--;
    if (key.len == 0)
        key = SPAN("/");
    w->watchers = mem_realloc(w->watchers, n * sizeof(*w->watchers));
    w->rights = mem_realloc(w->rights, n * sizeof(*w->rights));
    w->watchers[w->n_watchers] = (struct watcher){
        .path = span_make(mem_dup(key.ptr, key.len), key.len), .recursive = recursive};
    w->rights[w->n_watchers] = (struct right){0};
    w->n_watchers = n;
}

size_t watch_spec_bytes(const struct watch_spec *w)
{
    size_t bytes = w->n_watchers * (sizeof(*w->watchers) + sizeof(*w->rights));
    for (unsigned i = 0; i < w->n_watchers; i++) {
        struct span path = w->watchers[i].path;
        bytes += path.len + w->rights[i].text.cap + registry_bytes(path);
    }
    return bytes;
}

void watch_spec_fini(struct watch_spec *w)
{
    for (unsigned i = 0; i < w->n_watchers; i++) {
        mem_free((char *)(uintptr_t)w->watchers[i].path.ptr);
        right_fini(&w->rights[i]);
    }
    mem_free(w->watchers);
    mem_free(w->rights);
    *w = (struct watch_spec){0};
}
