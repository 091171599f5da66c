/* The table of plan.h, without a disk.
 *
 * A tree is a list of words in order: `a=1` is a file, `a/` a directory, `a>b` a link and `a|` a
 * pipe. A file can have a mode, as in `a=1:600`. Each tree also has the top and the file `z`. */
#include "deliver/destination/plan.h"
#include "test.h"

#include <stdlib.h>
#include <unistd.h>

enum { ONCE = 0, WATCH = 1, SHARED = 2, FIRST = 4, ADOPT = 8, BACK = 16 };

struct word {
    struct span path, bytes;
    mode_t mode;
};

struct model {
    struct tree keys, old_keys;
    struct ledger ledger;
    struct before before;
    struct observation seen;
    struct round_plan plan;
};

static void model_fini(struct model *m)
{
    round_plan_fini(&m->plan);
    observation_fini(&m->seen);
    before_fini(&m->before);
    ledger_fini(&m->ledger);
    tree_fini(&m->keys);
    tree_fini(&m->old_keys);
}

static struct word take_word(struct span *rest)
{
    struct span text = span_cut(rest, ' '), mode = text;
    struct span head = span_cut(&mode, ':'), bytes = head;
    struct word word = {.mode = mode.len > 0 ? (mode_t)strtoul(mode.ptr, NULL, 8) : 0644};

    if (span_ends(head, SPAN("/")) || span_ends(head, SPAN("|")))
        return (struct word){span_make(head.ptr, head.len - 1), SPAN(""),
                             span_ends(head, SPAN("/")) ? S_IFDIR | 0755 : S_IFIFO};
    word.mode |= span_contains(head, SPAN(">")) ? S_IFLNK : S_IFREG;
    word.path = span_cut(&bytes, S_ISLNK(word.mode) ? '>' : '=');
    word.bytes = bytes;
    return word;
}

static const struct tree_node *make_keys(struct tree *tree, const char *words)
{
    tree_add(tree, &(struct tree_node){.key = SPAN("/web"), .is_dir = true});
    for (struct span rest = span_of(words); rest.len > 0;) {
        const struct word word = take_word(&rest);
        const char *key = text_store_add(&tree->texts, SPAN("/web/"), word.path);

        tree_add_borrowed(
            tree, &(struct tree_node){.key = span_make(key, word.path.len + strlen("/web/")),
                                      .value = word.bytes,
                                      .is_dir = S_ISDIR(word.mode),
                                      .mode = (word.mode & S_IROTH) == 0
                                                  ? KEY_CLOSED_TO_GROUP | KEY_CLOSED_TO_OTHERS
                                                  : 0});
    }
    tree_add(tree, &(struct tree_node){.key = SPAN("/web/z"), .value = SPAN("1")});
    ck_assert(content_link(tree->nodes, tree->count));
    return tree->nodes;
}

static void put_on_disk(struct model *m, struct word word)
{
    struct observed_file *f = path_table_add(&m->seen.files, word.path, sizeof(*f));
    const struct tree_node *key = content_find(m->keys.nodes, word.path);

    f->status.stx_mode = (uint16_t)word.mode;
    f->rights = (struct files_rights){.user = geteuid(), .group = getegid()};
    f->rights.mode = S_ISLNK(word.mode) ? 0 : word.mode & ALLPERMS;
    f->sum = S_ISDIR(word.mode) ? 0 : ledger_sum(word.path, word.mode & S_IFMT, word.bytes);
    f->has_key_bytes =
        S_ISREG(word.mode) && key != NULL && !key->is_dir && span_eq(key->value, word.bytes);
    f->has_own_bytes = ledger_has_written(&m->ledger, word.path, &f->status, f->sum);
    for (struct observed_file *dir = path_entry_parent(f); dir != NULL && !S_ISDIR(word.mode);
         dir = path_entry_parent(dir))
        dir->inside.has_files = true;
}

static void make_disk(struct model *m, const char *words, bool adopts_all)
{
    put_on_disk(m, (struct word){SPAN(""), SPAN(""), S_IFDIR | 0755});
    for (struct span rest = span_of(words); rest.len > 0;)
        put_on_disk(m, take_word(&rest));
    if (!ledger_owns_nothing(&m->ledger))
        put_on_disk(m, (struct word){SPAN("z"), SPAN("1"), S_IFREG | 0644});
    for (struct observed_file *f = path_table_top(&m->seen.files); f != NULL;
         f = path_entry_next(f))
        f->is_adoptable = adopts_all && observed_can_be_copied(f) &&
                          (!S_ISDIR(f->status.stx_mode) || f->inside.has_files);
}

static struct plan_input input_of(const struct model *m, const struct tree_node *content, int how)
{
    static const struct files_access access;
    enum plan_others others = OTHERS_REPLACED_IF_NEEDED;

    if ((how & SHARED) != 0 && (how & (ADOPT | BACK)) == 0)
        others = OTHERS_REFUSED_IF_NEEDED;
    else if ((how & (SHARED | FIRST)) == FIRST)
        others = (how & ADOPT) != 0 ? OTHERS_ALL_ADOPTED : OTHERS_ALL_REFUSED;
    return (struct plan_input){.rules = {.purpose = (how & BACK) != 0 ? PLAN_GO_BACK : PLAN_DELIVER,
                                         .others = others,
                                         .name = "dest",
                                         .access = &access,
                                         .is_shared = (how & SHARED) != 0,
                                         .keeps_edits = (how & (WATCH | BACK)) != 0,
                                         .is_first = (how & FIRST) != 0,
                                         .adopts = (how & ADOPT) != 0},
                               .content = content,
                               .ledger = &m->ledger,
                               .before = &m->before};
}

/* The ledger becomes that of a delivery of these keys into an empty place. */
static void deliver(struct model *m, const char *words)
{
    const struct plan_input input = input_of(m, make_keys(&m->old_keys, words), ONCE);
    SCOPED(round_plan) plan = {0};

    ck_assert_int_eq(round_plan_make(&plan, &input, &(struct observation){0}, NULL), 0);
    for (const struct round_step *s = plan_top(&plan); s != NULL; s = path_entry_next(s)) {
        ledger_set_owner(&m->ledger, s->entry.path, s->owner);
        ledger_edit(&m->ledger, s->entry.path)->base = s->base;
    }
    m->ledger.has_sums = true;
}

/* The edits were made on the keys that the plan goes back to. */
static void save(struct model *m, const char *words)
{
    SCOPED(model) proven = {0};
    const struct plan_input input = input_of(&proven, m->keys.nodes, ONCE);

    ck_assert_int_eq(round_plan_make(&proven.plan, &input, &proven.seen, NULL), 0);
    m->before.has_edits = true;
    for (struct span rest = span_of(words); rest.len > 0;) {
        const struct word word = take_word(&rest);
        const struct round_step *step = plan_find(&proven.plan, word.path);
        struct saved_file *f = path_table_add(&m->before.files, word.path, sizeof(*f));

        f->type = S_ISFIFO(word.mode) ? 0 : word.mode & S_IFMT; /* a pipe stands for a deletion */
        f->has_rights = true;
        f->rights = (struct files_rights){
            .mode = word.mode & ALLPERMS, .user = geteuid(), .group = getegid()};
        f->is_edit = !S_ISDIR(word.mode);
        f->base = step != NULL ? step->base : (struct base){0};
        f->bytes = word.bytes;
        f->sum = ledger_sum(word.path, f->type, word.bytes);
    }
}

/* Leaves out the top, `z`, and the paths that stay missing. */
static void describe(const struct round_plan *plan, struct buf *out)
{
    static const char *const actions[] = {[PLAN_LEAVE] = "leave",
                                          [PLAN_KEEP_EDIT] = "keep",
                                          [PLAN_SAME] = "same",
                                          [PLAN_WRITE] = "write",
                                          [PLAN_REMOVE] = "remove"};

    for (const struct round_step *s = path_entry_next(plan_top(plan)); s != NULL;
         s = path_entry_next(s)) {
        if (s->action == PLAN_NOTHING || span_eq(s->entry.path, SPAN("z")))
            continue;
        buf_printf(out, "%s%s:%s%s%s%s", out->len > 0 ? " " : "", s->entry.path.ptr,
                   s->needs_copy ? "copy," : "", s->is_refused ? "refuse" : actions[s->action],
                   s->is_added ? ",report" : "", s->restores ? ",restore" : "");
        if (S_ISREG(plan_found_type(s)) &&
            (plan_stages(s) ? S_ISREG(s->type) : s->action == PLAN_KEEP_EDIT && s->is_edited) &&
            s->rights.mode != s->found->rights.mode)
            buf_printf(out, ",%o", s->rights.mode);
    }
}

static const struct {
    int how;
    const char *keys, *wrote, *disk, *plan, *saved;
} rows[] = {
    /* no key, and pull has written nothing */
    {ONCE, "", "", "p=x", "p:leave,report", NULL},
    {SHARED, "", "", "p=x", "p:leave,report", NULL},
    {ONCE, "", "", ".git=x p/", ".git:leave p:leave", NULL},
    {FIRST, "", NULL, "p/ q=x", "p:refuse q:refuse", NULL},
    {FIRST | ADOPT, "", NULL, "p/ q=x r|", "p:leave q:copy,remove r:leave,report", NULL},
    {FIRST | ADOPT | SHARED, "", NULL, "p=x", "p:leave,report", NULL},
    /* a new key */
    {ONCE, "p=1", "", "", "p:write", NULL},
    {ONCE, "p=1", "", "p=x", "p:copy,write", NULL},
    {ONCE, "p=1", "", "p=1", "p:same", NULL},
    {ONCE, "p=1", "", "p/ p/a=x", "p:write p/a:copy,remove", NULL},
    {ONCE, "p=1", "", "p|", "p:refuse", NULL},
    {ONCE, "p/ p/a=1", "", "p>q", "p:copy,write p/a:write", NULL},
    {ONCE, "p/ p/a=1", "", "p/ p/b=x", "p:same p/a:write p/b:leave,report", NULL},
    {SHARED, "p/ p/a=1", "", "p/ p/b=x", "p:same p/a:write p/b:leave,report", NULL},
    {SHARED, "p=1", "", "p=1", "p:refuse", NULL},
    {FIRST | ADOPT, "p=1", NULL, "p=1", "p:copy,same", NULL},
    {FIRST | ADOPT | SHARED, "p=1", NULL, "p=x", "p:copy,write", NULL},
    /* not due */
    {WATCH, "p=1", "p=1", "p=1", "p:same", NULL},
    {WATCH, "p=1", "p=1", "p=x", "p:keep", NULL},
    {WATCH, "p=1", "p=1", "", "p:keep", NULL},
    {WATCH, "p=1", "p=1", "p/ p/a=x", "p:keep p/a:keep", NULL},
    {WATCH, "p/ p/a=1", "p/ p/a=1", "p>q", "p:keep p/a:keep", NULL},
    {WATCH, "p=1", "p=1", "p=1:666", "p:same", NULL},
    {WATCH, "p=1:600", "p=1:600", "p=x:666", "p:keep,600", NULL},
    {WATCH, "p=1:600", "p=1:600", "p=1:644", "p:write,600", NULL},
    /* due */
    {ONCE, "p=1", "p=1", "p=x", "p:copy,write", NULL},
    {ONCE, "p=1", "p=1", "p=1:666", "p:write,644", NULL},
    {WATCH, "p=2", "p=1", "p=1", "p:write", NULL},
    {WATCH, "p=2", "p=1", "", "p:write", NULL},
    {WATCH, "p=2", "p=1", "p=2", "p:same", NULL},
    {WATCH, "p=2", "p=1", "p=x:640", "p:copy,write", NULL},
    {WATCH, "p=1:600", "p=1", "p=x", "p:copy,write,600", NULL},
    {WATCH, "p/ p/a=1 p/b=2", "p/ p/a=1 p/b=1", "", "p:write p/a:write p/b:write", NULL},
    {WATCH, "p=1", "p/ p/a=1", "p/ p/a=1 p/b=x", "p:write p/a:remove p/b:copy,remove", NULL},
    {SHARED, "p=1", "p/ p/a=1", "p/ p/a=1 p/b=x", "p:write p/a:remove p/b:refuse", NULL},
    {SHARED, "p=1", "p/ p/a=1", "p/ p/a=1", "p:write p/a:remove", NULL},
    /* deleted */
    {WATCH, "", "p=1", "p=1", "p:remove", NULL},
    {WATCH, "", "p=1", "", "", NULL},
    {WATCH, "", "p=1", "p=x", "p:copy,remove", NULL},
    {WATCH, "", "p/ p/a=1", "p>q", "p:copy,remove", NULL},
    {WATCH, "", "p/ p/a=1", "p/ p/a=1", "p:remove p/a:remove", NULL},
    {WATCH, "", "p/ p/a=1", "p/ p/a=1 p/b=x", "p:leave p/a:remove p/b:leave,report", NULL},
    /* going back */
    {BACK, "p=1", "p=2", "p=2", "p:write,restore", "p=x"},
    {BACK, "p=1", "p=2", "p=y", "p:copy,write,restore", "p=x"},
    {BACK, "p=1", "p=1", "p=y", "p:keep", "p=x"},
    {BACK, "p=1", "p=1", "p=y", "p:keep", ""},
    {BACK, "p=1", "p=2", "p=2", "p:remove,restore", "p|"},
    {BACK, "p=1", "p/ p/a=2", "p/ p/a=2", "p:write,restore p/a:remove", "p>q"},
    {BACK, "p=1", "p=2", "p=2", "p:write,restore p/a:write,restore", "p/ p/a=x"},
    {BACK, "", "p=2", "p=2", "p:write,restore", "p=x"},
    {BACK, "", "", "p=y", "p:leave,report", "p=x"},
    {BACK | SHARED, "p=1", "p/ p/a=2", "p/ p/a=2 p/b=x", "p:write p/a:remove p/b:copy,remove", ""},
    {BACK, "p=1:600", "p=2", "p=2", "p:write,restore,600", "p=x:666"},
    /* another version after a failed one */
    {WATCH, "p=1", "p=2", "p=2", "p:write,restore", "p=x"},
};

TEST(the_table_holds, .times = CP_COUNT(rows))
{
    SCOPED(model) m = {0};
    SCOPED(buf) text = {0};
    const struct plan_input input = input_of(&m, make_keys(&m.keys, rows[_i].keys), rows[_i].how);
    struct err e;

    if (rows[_i].wrote != NULL)
        deliver(&m, rows[_i].wrote);
    if (rows[_i].saved != NULL)
        save(&m, rows[_i].saved);
    make_disk(&m, rows[_i].disk, input.rules.others == OTHERS_ALL_ADOPTED);
    ck_assert_msg(round_plan_make(&m.plan, &input, &m.seen, &e) == 0, "%s", e.text);
    describe(&m.plan, &text);
    ck_assert_str_eq(buf_cstr(&text), rows[_i].plan);
    ck_assert(m.plan.refuses == (strstr(text.ptr, "refuse") != NULL));
    ck_assert(m.plan.differs == (rows[_i].wrote == NULL || strstr(text.ptr, "write") != NULL ||
                                 strstr(text.ptr, "remove") != NULL));
}

TEST(a_special_file_in_place_of_a_due_key_is_an_error, .times = 2)
{
    SCOPED(model) m = {0};
    const struct plan_input input = input_of(&m, make_keys(&m.keys, "p=1"), _i == 0 ? ONCE : WATCH);
    struct err e = {0};

    deliver(&m, "p=1");
    make_disk(&m, "p|", false);
    ck_assert_int_eq(round_plan_make(&m.plan, &input, &m.seen, &e), _i == 0 ? ERR_USAGE : 0);
    ck_assert_str_eq(e.text,
                     _i == 0 ? "\"p\": is a special file, which pull does not replace" : "");
}
