#include "storage/etcd/summary.h"

#include "data/store/account.h"
#include "data/store/read.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REPLACEMENT SPAN("\xef\xbf\xbd") /* U+FFFD */

struct survey {
    int64_t now_ns;
    uint64_t damaged_to; /* nodes up to this index may have damaged bytes; 0: none */
    struct buf path;
    struct name_list damaged;
    uint64_t expired;
};

static bool is_damaged(const struct survey *s, struct span name, const struct node_view *view)
{
    return view->modified <= s->damaged_to &&
           (span_contains(name, REPLACEMENT) || span_contains(view->value, REPLACEMENT));
}

/* As deep as paths may be: LIMIT_PATH_DEPTH. */
static void survey_dir(struct survey *s, const struct node *dir, bool expired)
{
    struct read_cursor cursor;
    const struct node *n;
    size_t len = s->path.len;
    read_children(&cursor, dir);
    while ((n = read_next(&cursor)) != NULL) {
        struct node_view view;
        node_view(n, &view);
        bool goes = expired || (view.expires_ns != 0 && view.expires_ns <= s->now_ns);
        buf_char(&s->path, '/');
        buf_span(&s->path, node_name(n));
        s->expired += goes;
        if (is_damaged(s, node_name(n), &view))
            name_list_add(&s->damaged, buf_as_span(&s->path));
        if (view.dir)
            survey_dir(s, n, goes);
        s->path.len = len;
    }
}

static void note_losses(struct etcd_store *s, struct survey *survey, const struct etcd_conf *conf)
{
    if (survey->damaged.n > 0)
        etcd_note(conf, "%zu %s damaged by etcd's snapshot: %s", survey->damaged.n,
                  survey->damaged.n == 1 ? "value was" : "values were",
                  buf_cstr(&survey->damaged.text));
    if (survey->expired > 0)
        etcd_note(conf, "%" PRIu64 " %s expired and will be removed when the server starts",
                  survey->expired, survey->expired == 1 ? "key has" : "keys have");
    if (s->long_keys.n > 0)
        etcd_note(conf, "left out, too long: %s", buf_cstr(&s->long_keys.text));
    if (s->left_accounts.n > 0)
        etcd_note(conf, "left out, too long: %s", buf_cstr(&s->left_accounts.text));
}

/* "3.4" of "3.4.0". */
static void read_version(struct etcd_store *s, struct etcd_info *info)
{
    struct node_view view;
    size_t len = 0;
    if (!etcd_store_find(s, SPAN("/0/version"), &view))
        return;
    for (unsigned dots = 0; len < view.value.len; len++) {
        char c = view.value.ptr[len];
        dots += c == '.';
        if (dots == 2 || (c != '.' && (c < '0' || c > '9')))
            break;
    }
    if (len > 0 && len < sizeof(info->version))
        memcpy(info->version, view.value.ptr, len);
}

int summary_make(struct etcd_store *s, const struct etcd_conf *conf, struct etcd_info *info,
                 struct err *e)
{
    const struct version *v = store_pin(s->keys, 0);
    const struct accounts *accounts = version_accounts(v);
    struct survey survey = {.now_ns = conf->now_ns,
                            .damaged_to = s->may_be_damaged ? s->loaded_index : 0};
    uint64_t keys = node_child_count(version_root(v));
    if (s->may_be_damaged || store_next_expiry(s->keys) <= conf->now_ns)
        survey_dir(&survey, version_root(v), false);
    if (accounts != NULL) {
        info->users = accounts->n_users;
        info->roles = accounts->n_roles;
    }
    store_unpin(s->keys, 0);
    read_version(s, info);
    note_losses(s, &survey, conf);
    name_list_fini(&survey.damaged);
    buf_fini(&survey.path);
    if (!conf->may_be_empty && keys == 0 && info->users == 0 && info->roles == 0)
        return err_set(e, ERR_NOT_FOUND, "%s has no v2 data; copse cannot serve v3 keys",
                       conf->dir);
    return 0;
}
