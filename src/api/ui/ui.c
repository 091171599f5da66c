/* ui: the page at /ui/. Its files lie in src/api/ui/page; the program contains them as they are. */
#include "api/common/admit.h"
#include "api/common/reply.h"
#include "api/routes.h"
#include "base/json/jsonw.h"
#include "data/store/read.h"

#define FILES(X)                                                                                   \
    X(ui_index_html, "index.html", API_TYPE_PAGE)                                                  \
    X(ui_css, "ui.css", API_TYPE_PAGE_STYLE)                                                       \
    X(ui_icon_svg, "icon.svg", API_TYPE_PAGE_IMAGE)                                                \
    X(ui_js, "ui.js", API_TYPE_PAGE_SCRIPT)                                                        \
    X(ui_base_js, "base.js", API_TYPE_PAGE_SCRIPT)                                                 \
    X(ui_figures_js, "figures.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_keys_js, "keys.js", API_TYPE_PAGE_SCRIPT)                                                 \
    X(ui_tree_js, "tree.js", API_TYPE_PAGE_SCRIPT)                                                 \
    X(ui_differences_js, "differences.js", API_TYPE_PAGE_SCRIPT)                                   \
    X(ui_editor_js, "editor.js", API_TYPE_PAGE_SCRIPT)                                             \
    X(ui_files_js, "files.js", API_TYPE_PAGE_SCRIPT)                                               \
    X(ui_history_js, "history.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_json_text_js, "json_text.js", API_TYPE_PAGE_SCRIPT)                                       \
    X(ui_line_diff_js, "line_diff.js", API_TYPE_PAGE_SCRIPT)                                       \
    X(ui_masks_js, "masks.js", API_TYPE_PAGE_SCRIPT)                                               \
    X(ui_leases_js, "leases.js", API_TYPE_PAGE_SCRIPT)                                             \
    X(ui_machines_js, "machines.js", API_TYPE_PAGE_SCRIPT)                                         \
    X(ui_members_js, "members.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_panel_js, "panel.js", API_TYPE_PAGE_SCRIPT)                                               \
    X(ui_reports_js, "reports.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_rights_js, "rights.js", API_TYPE_PAGE_SCRIPT)                                             \
    X(ui_rollout_js, "rollout.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_consent_js, "consent.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_copy_js, "copy.js", API_TYPE_PAGE_SCRIPT)                                                 \
    X(ui_gestures_js, "gestures.js", API_TYPE_PAGE_SCRIPT)                                         \
    X(ui_input_js, "input.js", API_TYPE_PAGE_SCRIPT)                                               \
    X(ui_running_js, "running.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_text_area_js, "text_area.js", API_TYPE_PAGE_SCRIPT)                                       \
    X(ui_whole_tree_js, "whole_tree.js", API_TYPE_PAGE_SCRIPT)                                     \
    X(ui_change_js, "change.js", API_TYPE_PAGE_SCRIPT)                                             \
    X(ui_last_write_js, "last_write.js", API_TYPE_PAGE_SCRIPT)                                     \
    X(ui_rollback_js, "rollback.js", API_TYPE_PAGE_SCRIPT)                                         \
    X(ui_transaction_js, "transaction.js", API_TYPE_PAGE_SCRIPT)                                   \
    X(ui_redraw_js, "redraw.js", API_TYPE_PAGE_SCRIPT)                                             \
    X(ui_change_list_js, "change_list.js", API_TYPE_PAGE_SCRIPT)                                   \
    X(ui_commits_js, "commits.js", API_TYPE_PAGE_SCRIPT)                                           \
    X(ui_jobs_js, "jobs.js", API_TYPE_PAGE_SCRIPT)                                                 \
    X(ui_job_moves_js, "job_moves.js", API_TYPE_PAGE_SCRIPT)                                       \
    X(ui_job_actions_js, "job_actions.js", API_TYPE_PAGE_SCRIPT)                                   \
    X(ui_job_list_js, "job_list.js", API_TYPE_PAGE_SCRIPT)                                         \
    X(ui_job_panel_js, "job_panel.js", API_TYPE_PAGE_SCRIPT)                                       \
    X(ui_queue_js, "queue.js", API_TYPE_PAGE_SCRIPT)                                               \
    X(ui_values_js, "values.js", API_TYPE_PAGE_SCRIPT)

/* Puts FILE into the program, from NAME to NAME_end. Its path is absolute, for with LTO the linker
 * looks for it. */
#define EMBED(name, file, type)                                                                    \
    __asm__(".pushsection .rodata\n"                                                               \
            ".global " #name ", " #name "_end\n"                                                   \
            ".hidden " #name ", " #name "_end\n" #name ": .incbin \"" UI_DIR file "\"\n" #name     \
            "_end: .byte 0\n"                                                                      \
            ".popsection\n");                                                                      \
    extern const char name[], name##_end[];
FILES(EMBED)

/* The page itself is served only as /ui/. */
static const struct ui_file {
    const char *path;
    enum api_type type;
    const char *begin, *end;
} files[] = {
#define ROW(name, file, type) {(type) == API_TYPE_PAGE ? "/" : "/" file, type, name, name##_end},
    FILES(ROW)
#undef ROW
};

static void ui_handle(const struct api_call *call, struct api_result *out)
{
    if (call->path.len == 0) {
        /* Relative, so that it also holds behind a proxy that adds a prefix. */
        out->reply.status = 301;
        buf_lit(&out->reply.location, "ui/");
        return;
    }
    for (size_t i = 0; i < CP_COUNT(files); i++) {
        const struct ui_file *f = &files[i];
        if (span_eq(call->path, span_of(f->path))) {
            api_fixed(&out->reply, 200, f->type,
                      (struct span){f->begin, (size_t)(f->end - f->begin)});
            return;
        }
    }
    api_fixed(&out->reply, 404, API_TYPE_TEXT_NOSNIFF, SPAN("404 page not found\n"));
}

static void add_role_patterns(struct buf *list, const struct role *role, bool writes)
{
    if (role == NULL)
        return;
    struct texts patterns = writes ? role->write : role->read;
    struct span pattern;
    while (texts_next(&patterns, &pattern)) {
        api_json_comma(list);
        jsonw_str(list, pattern);
    }
}

static bool may_do_all(const struct api_call *call)
{
    return api_may(call, &(struct grant_ask){.need = GRANT_ROOT});
}

static void add_patterns(struct buf *body, const struct api_call *call, bool writes)
{
    const struct accounts *accounts = version_accounts(view_version(call->view));
    const struct caller *caller = &call->view->caller;
    buf_printf(body, "\"%s\":[", writes ? "write" : "read");
    if (may_do_all(call)) {
        buf_lit(body, "\"/*\"");
    } else if (caller->kind == CALLER_USER) {
        bool is_root;
        struct texts roles = user_roles(accounts_user(accounts, caller->user), &is_root);
        for (struct span name; texts_next(&roles, &name);)
            add_role_patterns(body, accounts_role(accounts, name), writes);
    } else {
        add_role_patterns(body, accounts_role(accounts, ACCOUNT_GUEST), writes);
    }
    buf_lit(body, "],");
}

/* Tells callers what they may read, so that the page can lead them there. With ?write, it also
 * tells what they may change, so that the page offers nothing else, and how many bytes of
 * changes this member remembers without a rule. */
static void rights_handle(const struct api_call *call, struct api_result *out)
{
    if (!api_identify(call, out))
        return;
    struct buf *body = &out->reply.body;
    buf_char(body, '{');
    add_patterns(body, call, false);
    if (span_eq(call->query, SPAN("write"))) {
        add_patterns(body, call, true);
        buf_printf(body, "\"root\":%s,", may_do_all(call) ? "true" : "false");
        buf_printf(body, "\"recent\":%zu,", atomic_load(&call->api->memory->recent_bytes));
    }
    buf_lit(body, "\"index\":");
    buf_u64(body, version_index(view_version(call->view)));
    buf_lit(body, "}\n");
    out->reply.status = 200;
    out->reply.type = API_TYPE_JSON;
}

const struct api_route ui_routes[] = {
    {"/ui/rights", rights_handle, ACCESS_BY_HANDLER, ROUTE_GET, "GET"},
    {"/ui", ui_handle, ACCESS_PUBLIC, ROUTE_GET | ROUTE_HEAD | ROUTE_BELOW, "GET,HEAD"},
    {0},
};
