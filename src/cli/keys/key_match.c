/* key_match: see key_match.h. */
#include "cli/keys/key_match.h"

#include "base/shell_word.h"
#include "client/requests/fetch_tree.h"

#include <stdio.h>
#include <string.h>

static struct path_patterns patterns_of(const struct opts *o)
{
    const struct opt_value *given = opts_get(o, "match");

    return (struct path_patterns){given->items, given->items_count};
}

struct key_filter key_match_of(const struct opts *o, const char *dir)
{
    SCOPED(buf) top = {0};

    fetch_tree_clean_key(dir, &top);
    return (struct key_filter){patterns_of(o), .top_bytes = top.len > 1 ? top.len : 0};
}

enum exit_status key_match_check(const struct opts *o)
{
    struct err e;

    return path_patterns_check(patterns_of(o), "--match", &e) == 0
               ? EXIT_FINE
               : session_fail_text(e.text, EXIT_ARGUMENTS);
}

bool key_match_has_path(const struct opts *o)
{
    struct path_patterns patterns = patterns_of(o);

    for (size_t i = 0; i < patterns.count; i++) {
        if (strchr(patterns.items[i], '/') != NULL)
            return true;
    }
    return false;
}

bool key_match_takes_whole_store(const struct opts *o, const char *dir)
{
    struct key_filter m = key_match_of(o, dir);

    for (size_t i = 0; i < m.patterns.count && m.top_bytes == 0; i++) {
        if (path_pattern_is_only_wildcards(m.patterns.items[i]))
            return true;
    }
    return false;
}

static void advise(const struct session *s, const struct opts *o, const char *key, bool removes,
                   const char *opening)
{
    SCOPED(buf) clean = {0}, words = {0}, command = {0};

    fetch_tree_clean_key(key, &clean);

    const char *star = strchr(buf_cstr(&clean), '*');

    if (star == NULL || session_is_etcdctl(s))
        return;

    const char *slash = memrchr(clean.ptr, '/', (size_t)(star - clean.ptr));
    struct span dir = span_make(clean.ptr, slash > clean.ptr ? (size_t)(slash - clean.ptr) : 1);
    bool rm_refuses = dir.len == 1 && path_pattern_is_only_wildcards(slash + 1);

    buf_printf(&words, "%s%s%s --match ", removes && !rm_refuses ? "rm --dry-run" : "ls",
               opts_flag(o, "recursive") ? " -r" : "",
               strstr(slash, "/_") != NULL ? " --hidden" : "");
    shell_word(&words, span_of(slash + 1));
    advised_command_add(&command, &s->client.command_start, buf_cstr(&words), dir);
    fprintf(stderr, "%s* is no pattern in a key. To see what it would match, run: %s", opening,
            buf_cstr(&command));
}

void key_match_advise(const struct session *s, const struct opts *o, const char *key)
{
    advise(s, o, key, false, "A ");
}

void key_match_advise_removal(const struct session *s, const struct opts *o, const char *key,
                              enum exit_status status)
{
    advise(s, o, key, true,
           status == EXIT_FINE ? "Warning: nothing was removed, because "
                               : "Nothing was removed, because ");
}
