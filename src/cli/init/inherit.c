#include "cli/init/inherit.h"

#include "base/mem.h"
#include "cli/init/settings.h"

struct setting {
    struct span key, value; /* the value includes the indented lines and list items that follow */
};

/* Returns false at the end of the file. */
static bool next_setting(struct span *rest, struct setting *s)
{
    *s = (struct setting){0};
    while (rest->len > 0 && (s->key.len == 0 || strchr(" -#\n", rest->ptr[0]) != NULL)) {
        struct span line = span_cut(rest, '\n');

        if (line.len == 0 || line.ptr[0] == '#')
            continue;
        if (s->key.len > 0) {
            s->value.len = (size_t)(line.ptr + line.len - s->value.ptr);
        } else if (strchr(" -", line.ptr[0]) == NULL && span_contains(line, SPAN(":"))) {
            s->key = span_cut(&line, ':');
            s->value = span_make(s->key.ptr + s->key.len + 1, line.len);
        }
    }
    if (span_starts(s->value, SPAN(" ")))
        s->value = span_from(s->value, 1);
    return s->key.len > 0;
}

/* Returns the value, or nothing if the file lacks the key. */
static struct span value_of(const struct buf *yaml, struct span key)
{
    struct span rest = buf_as_span(yaml), value = SPAN("");

    for (struct setting s; next_setting(&rest, &s);)
        if (span_eq(s.key, key))
            value = s.value;
    return value;
}

/* Whether this member still has what init writes for the key. */
static bool is_unedited(const struct sibling *other, struct span key)
{
    struct buf original = {0};

    settings_member(&original, other->member, "");
    settings_set_urls(&original, other->member);

    bool is_same = span_eq(value_of(&original, key), value_of(&other->yaml, key));

    buf_fini(&original);
    return is_same;
}

/* Whether the other member's setting would be wrong for `m`, even if nobody has another value. */
static bool is_personal(const struct planned_member *m, const struct sibling *other,
                        const struct setting *s)
{
    static const char *const keys[] = {"address", "client-urls", "peer-urls", "force-new-cluster"};
    struct buf url = {0};

    buf_lit(&url, "://");
    member_address_host(&url, &other->member->at);

    bool is_own = span_contains(s->value, buf_as_span(&url));

    for (size_t i = 0; i < CP_COUNT(keys); i++)
        is_own = is_own || span_contains(s->key, span_of(keys[i]));
    if (strcmp(m->at.host, other->member->at.host) == 0)
        is_own =
            is_own || span_contains(s->key, SPAN("-dir")) || span_contains(s->key, SPAN("-urls"));
    buf_fini(&url);
    return is_own;
}

static void add_name(struct buf *names, struct span key)
{
    for (struct span rest = buf_as_span(names); rest.len > 0; rest = span_from(rest, rest.len > 0))
        if (span_eq(span_cut(&rest, ','), key))
            return;
    buf_printf(names, "%s%.*s", names->len > 0 ? ", " : "", (int)key.len, key.ptr);
}

static void inherit(struct inheritance *result, struct buf *yaml, const struct planned_member *m,
                    const struct sibling *others, size_t n, struct span key)
{
    const struct setting first = {key, value_of(&others[0].yaml, key)};
    bool is_edited = false, is_shared = first.value.len > 0;

    if (span_eq(key, SPAN("name")) || span_eq(key, SPAN("auth-root-hash")) ||
        span_starts(key, SPAN("initial-cluster")))
        return;
    for (const struct sibling *other = others; other < others + n; other++) {
        is_edited = is_edited || !is_unedited(other, key);
        is_shared = is_shared && span_eq(value_of(&other->yaml, key), first.value) &&
                    !is_personal(m, other, &first);
    }
    if (!is_edited)
        return;
    add_name(is_shared ? &result->taken : &result->differing, key);
    if (is_shared) {
        char *start = mem_printf("%.*s:", (int)key.len, key.ptr);
        struct buf value = {0};

        buf_span(&value, first.value);
        settings_set_line(yaml, start, &value);
        mem_free(start);
    }
}

struct inheritance inherit_settings(struct buf *yaml, const struct planned_member *m,
                                    const struct sibling *others, size_t n)
{
    struct inheritance result = {0};
    struct buf all = {0};

    /* The keys of the new file count too, because the operator may have deleted one elsewhere. */
    buf_span(&all, buf_as_span(yaml));
    for (size_t i = 0; i < n; i++)
        buf_printf(&all, "\n%.*s", (int)others[i].yaml.len, others[i].yaml.ptr);

    struct span rest = buf_as_span(&all);

    for (struct setting s; n > 0 && next_setting(&rest, &s);)
        inherit(&result, yaml, m, others, n, s.key);
    buf_fini(&all);
    return result;
}
