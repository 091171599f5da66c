#include "deliver/rollout/rollout_commits.h"

#include "base/num.h"
#include "client/tree/key_path.h"
#include "deliver/report/key_set.h"
#include "deliver/rollout/rollout_read.h"

/* What has been asked already. The members of each object are named by keys, with "" for the root.
 */
struct finder {
    struct rollout_states *states;
    json_t *listed;  /* the keys whose records, and all below them, have been asked for */
    json_t *records; /* the text of each */
    json_t *latest;  /* results of rollout_read_latest */
    struct buf name;
};

static void finder_fini(struct finder *finder)
{
    json_decref(finder->listed);
    json_decref(finder->records);
    json_decref(finder->latest);
    buf_fini(&finder->name);
}

/* The result is valid until the next call. */
static const char *name_of(struct finder *finder, struct span key)
{
    buf_clear(&finder->name);
    buf_span(&finder->name, span_trim_end(key, "/"));
    return buf_cstr(&finder->name);
}

/* Moves `key` to its parent. Returns false at the root. */
static bool go_up(struct span *key)
{
    if (key->len <= 1)
        return false;
    *key = key_set_parent(*key);
    return true;
}

/* Records that are refused count as missing. Returns false if the servers do not answer. */
static bool read_records(struct finder *finder, struct span key)
{
    SCOPED(tree) records = {0};
    SCOPED(fail) f = {0};
    struct span top = key;

    do {
        if (json_object_get(finder->listed, name_of(finder, top)) != NULL)
            return true;
    } while (go_up(&top));
    if (commits_fetch(&finder->states->session->client, key, &records, &top, &f) != 0 &&
        f.status / 100 != 4)
        return false;
    CP_ASSERT(json_object_set_new_nocheck(finder->listed, name_of(finder, top), json_null()) == 0);
    for (size_t i = 0; i < records.count; i++) {
        struct span text = records.nodes[i].value;

        if (commits_key_of(&records.nodes[i], &top) && text.len > 0)
            CP_ASSERT(json_object_set_new_nocheck(finder->records, name_of(finder, top),
                                                  json_stringn_nocheck(text.ptr, text.len)) == 0);
    }
    return true;
}

/* As rollout_read_latest, but asks only once for each directory. */
static uint64_t latest_below(struct finder *finder, struct span directory)
{
    const char *name = name_of(finder, directory);
    const json_t *known = json_object_get(finder->latest, name);

    if (known != NULL)
        return (uint64_t)json_integer_value(known);

    uint64_t latest = rollout_read_latest(finder->states, directory);

    CP_ASSERT(json_object_set_new_nocheck(finder->latest, name, json_integer((json_int_t)latest)) ==
              0);
    return latest;
}

/* Returns an index after which the input has not changed, or UINT64_MAX. A deleted key has no
 * index, so the nearest directory above it stands in. The root is too large to list. */
static uint64_t find_latest(struct finder *finder, const struct rollout_input *input,
                            struct span key)
{
    uint64_t latest = input->latest;

    while (latest == 0 && key_path_depth(key) > 1) {
        key = key_set_parent(key);
        latest = latest_below(finder, key);
    }
    return latest != 0 ? latest : UINT64_MAX;
}

/* As find_latest, for an input that `push` has written to the key `top`. The directory that stands
 * in for the input may also hold the keys of other pushes, whose writes must not count. */
static uint64_t find_latest_within(struct finder *finder, const struct rollout_input *input,
                                   struct span key, struct span top, const struct commit *push)
{
    uint64_t latest = find_latest(finder, input, key);

    if (latest <= push->last || latest == input->index || top.len <= 1)
        return latest;

    uint64_t own = latest_below(finder, top);

    return own != 0 ? num_min(latest, own) : latest;
}

/* Fills the zeroed `out` with the push from which the machine has its input `own`. If the input has
 * not changed since the machine's last round, that is the newest push, even if that push has
 * changed only other keys. Returns false if the input needs no push, because it is excluded or
 * missing. */
static bool find_push(struct finder *finder, const struct report *report, struct report_input own,
                      struct commit *out)
{
    const struct rollout_input *input = rollout_read_find(finder->states, own.key);
    const struct span key = span_of(own.key);
    bool is_known = input != NULL && !input->is_unreadable;
    bool has_present = is_known && report->inputs_count > 0 && own.stamp == input->stamp &&
                       report->index >= report->read;
    bool needs_push = !has_present || input->index != UINT64_MAX;
    struct span top = key;

    do {
        const json_t *text = json_object_get(finder->records, name_of(finder, top));
        struct span record = span_make(json_string_value(text), json_string_length(text));
        struct commit pushed;

        if (text == NULL || !commits_find(record, UINT64_MAX, &pushed))
            continue;
        if (commits_spare(record, key)) {
            needs_push = false;
            continue;
        }

        uint64_t latest =
            is_known ? find_latest_within(finder, input, key, top, &pushed) : UINT64_MAX;
        bool has_newest = latest <= report->index || (has_present && latest <= pushed.last);

        if ((has_newest || commits_find(record, report->index, &pushed)) &&
            pushed.first > out->first) {
            *out = pushed;
            out->is_edited = pushed.is_edited || num_min(latest, report->index) > pushed.last;
        }
    } while (go_up(&top));
    return needs_push || out->first != 0;
}

/* Returns false if the servers do not answer. */
static bool find_commit(struct finder *finder, struct rollout_machine *machine)
{
    const struct report *report = &machine->report;
    struct commit commit = {0};

    for (size_t i = 0; i < report_inputs_count(report) && (i == 0 || commit.first != 0); i++) {
        const struct report_input own = report_input_at(report, i);
        struct commit pushed = {0};

        if (i > 0 && own.is_live)
            continue;
        if (!read_records(finder, span_of(own.key)))
            return false;
        if (!find_push(finder, report, own, &pushed))
            continue;
        if (i == 0)
            commit = pushed;
        else if (pushed.is_edited || strcmp(pushed.id, commit.id) != 0)
            commit.is_edited = true;
    }
    machine->commit = commit;
    return true;
}

void rollout_commits_find(struct rollout_states *states)
{
    SCOPED(finder) finder = {.states = states,
                             .listed = json_object(),
                             .records = json_object(),
                             .latest = json_object()};

    for (size_t i = 0; i < states->count; i++) {
        struct rollout_machine *machine = &states->machines[i];

        if (rollout_has_inputs(states, machine) && machine->report.index != 0 &&
            !find_commit(&finder, machine))
            return;
    }
}
