#include "server/clients/cors.h"

#include <strings.h>

struct span cors_allow_origin(const char *allowed, struct span origin)
{
    struct span listed = {0};
    if (allowed == NULL)
        return listed;
    while (*allowed != '\0') {
        struct span item = span_trim(span_make(allowed, strcspn(allowed, ",")), " ");
        if (span_eq(item, SPAN("*")))
            return item; /* to everybody, browser or not, as etcd does */
        if (item.len > 0 && span_eq(item, origin))
            listed = item;
        allowed += strcspn(allowed, ",");
        allowed += *allowed == ',';
    }
    return listed;
}

bool cors_depends_on_origin(const char *allowed)
{
    return allowed != NULL && allowed[0] != '\0' &&
           cors_allow_origin(allowed, SPAN("")).ptr == NULL;
}

bool cors_is_foreign(const char *allowed, struct span origin, struct span host)
{
    if (origin.len == 0)
        return false;
    const char *scheme_end = memmem(origin.ptr, origin.len, "://", 3);
    if (scheme_end != NULL) {
        struct span site = span_from(origin, (size_t)(scheme_end - origin.ptr) + 3);
        if (site.len == host.len && strncasecmp(site.ptr, host.ptr, host.len) == 0)
            return false;
    }
    return cors_allow_origin(allowed, origin).ptr == NULL;
}

static bool equal_nocase(struct span s, const char *word)
{
    return s.len == strlen(word) && strncasecmp(s.ptr, word, s.len) == 0;
}

bool cors_names_condition(struct span headers)
{
    while (headers.len > 0) {
        const char *comma = memchr(headers.ptr, ',', headers.len);
        size_t n = comma != NULL ? (size_t)(comma - headers.ptr) : headers.len;
        struct span name = span_trim(span_make(headers.ptr, n), " ");
        if (equal_nocase(name, "if-match") || equal_nocase(name, "if-none-match"))
            return true;
        headers = span_from(headers, comma != NULL ? n + 1 : n);
    }
    return false;
}
