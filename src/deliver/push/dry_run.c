#include "deliver/push/dry_run.h"

#include "base/json/jsonw.h"
#include "client/common/line_diff.h"
#include "client/common/preview.h"
#include "client/common/print.h"

static const struct {
    char sign;
    const char *action;
} kinds[] = {
    [PUSH_CREATE] = {'+', "create"},
    [PUSH_UPDATE] = {'~', "update"},
    [PUSH_DELETE] = {'-', "delete"},
};

static bool has_several_lines(struct span text)
{
    return text.len > 1 && memchr(text.ptr, '\n', text.len - 1) != NULL;
}

static bool suits_a_diff(const struct push_change *change)
{
    return change->kind == PUSH_UPDATE && !span_eq(change->before, change->after) &&
           (has_several_lines(change->before) || has_several_lines(change->after)) &&
           jsonw_is_utf8(change->before) && jsonw_is_utf8(change->after);
}

void dry_run_print(const struct push_plan *plan, enum dry_run_values values)
{
    struct buf out = {0};

    for (size_t i = 0; i < plan->changes_count; i++) {
        const struct push_change *change = &plan->changes[i];
        bool shows_diff = values == DRY_RUN_DIFFS && suits_a_diff(change);
        bool shows_values =
            values != DRY_RUN_KEYS && !shows_diff && !change->is_dir && change->kind != PUSH_DELETE;

        preview_change(&out, kinds[change->kind].sign, change->key,
                       shows_values && change->kind == PUSH_UPDATE ? &change->before : NULL,
                       shows_values ? &change->after : NULL);
        if (shows_diff)
            line_diff(&out, change->before, change->after);
    }
    print_out(&out);
    buf_fini(&out);
}

static json_t *change_as_json(const struct push_change *change, enum dry_run_values values)
{
    json_t *object = json_pack("{s:s}", "action", kinds[change->kind].action);

    push_set_text(object, "key", change->key);
    if (change->is_dir)
        CP_ASSERT(json_object_set_new(object, "dir", json_true()) == 0);
    if (change->is_dir || values == DRY_RUN_KEYS || change->kind == PUSH_DELETE)
        return object;
    push_set_text(object, "value", change->after);
    if (change->kind == PUSH_UPDATE)
        push_set_text(object, "prevValue", change->before);
    return object;
}

json_t *dry_run_json(const struct push_plan *plan, enum dry_run_values values)
{
    json_t *list = json_array();

    for (size_t i = 0; i < plan->changes_count; i++)
        CP_ASSERT(json_array_append_new(list, change_as_json(&plan->changes[i], values)) == 0);
    return list;
}
