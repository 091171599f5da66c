/* ui: the page at /ui/. Its files lie in src/api/ui/page; the program contains them as they are. */
#include "api/ui/ui.h"

#include "api/common/admit.h"
#include "api/common/reply.h"
#include "base/json/jsonw.h"
#include "data/store/read.h"

/* Puts FILE into the program, from NAME to NAME_end. Its path is absolute, for with LTO the linker
 * looks for it. */
#define EMBED(name, file)                                                                          \
    __asm__(".pushsection .rodata\n"                                                               \
            ".global " #name ", " #name "_end\n"                                                   \
            ".hidden " #name ", " #name "_end\n" #name ": .incbin \"" UI_DIR file "\"\n" #name     \
            "_end: .byte 0\n"                                                                      \
            ".popsection\n");                                                                      \
    extern const char name[], name##_end[]

EMBED(ui_index_html, "index.html");
EMBED(ui_css, "ui.css");
EMBED(ui_icon_svg, "icon.svg");
EMBED(ui_js, "ui.js");
EMBED(ui_base_js, "base.js");
EMBED(ui_figures_js, "figures.js");
EMBED(ui_keys_js, "keys.js");
EMBED(ui_tree_js, "tree.js");
EMBED(ui_editor_js, "editor.js");
EMBED(ui_files_js, "files.js");
EMBED(ui_history_js, "history.js");
EMBED(ui_json_text_js, "json_text.js");
EMBED(ui_line_diff_js, "line_diff.js");
EMBED(ui_machines_js, "machines.js");
EMBED(ui_members_js, "members.js");
EMBED(ui_panel_js, "panel.js");
EMBED(ui_reports_js, "reports.js");
EMBED(ui_rights_js, "rights.js");
EMBED(ui_rollout_js, "rollout.js");
EMBED(ui_values_js, "values.js");

static const struct ui_file {
    const char *path;
    enum api_type type;
    const char *begin, *end;
} files[] = {
    {"/", API_TYPE_PAGE, ui_index_html, ui_index_html_end},
    {"/ui.css", API_TYPE_PAGE_STYLE, ui_css, ui_css_end},
    {"/icon.svg", API_TYPE_PAGE_IMAGE, ui_icon_svg, ui_icon_svg_end},
    {"/ui.js", API_TYPE_PAGE_SCRIPT, ui_js, ui_js_end},
    {"/base.js", API_TYPE_PAGE_SCRIPT, ui_base_js, ui_base_js_end},
    {"/figures.js", API_TYPE_PAGE_SCRIPT, ui_figures_js, ui_figures_js_end},
    {"/keys.js", API_TYPE_PAGE_SCRIPT, ui_keys_js, ui_keys_js_end},
    {"/tree.js", API_TYPE_PAGE_SCRIPT, ui_tree_js, ui_tree_js_end},
    {"/editor.js", API_TYPE_PAGE_SCRIPT, ui_editor_js, ui_editor_js_end},
    {"/files.js", API_TYPE_PAGE_SCRIPT, ui_files_js, ui_files_js_end},
    {"/history.js", API_TYPE_PAGE_SCRIPT, ui_history_js, ui_history_js_end},
    {"/json_text.js", API_TYPE_PAGE_SCRIPT, ui_json_text_js, ui_json_text_js_end},
    {"/line_diff.js", API_TYPE_PAGE_SCRIPT, ui_line_diff_js, ui_line_diff_js_end},
    {"/members.js", API_TYPE_PAGE_SCRIPT, ui_members_js, ui_members_js_end},
    {"/panel.js", API_TYPE_PAGE_SCRIPT, ui_panel_js, ui_panel_js_end},
    {"/rights.js", API_TYPE_PAGE_SCRIPT, ui_rights_js, ui_rights_js_end},
    {"/rollout.js", API_TYPE_PAGE_SCRIPT, ui_rollout_js, ui_rollout_js_end},
    {"/machines.js", API_TYPE_PAGE_SCRIPT, ui_machines_js, ui_machines_js_end},
    {"/reports.js", API_TYPE_PAGE_SCRIPT, ui_reports_js, ui_reports_js_end},
    {"/values.js", API_TYPE_PAGE_SCRIPT, ui_values_js, ui_values_js_end},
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

static void add_read_patterns(struct buf *list, const struct role *role)
{
    struct texts patterns = role != NULL ? role->read : (struct texts){0};
    struct span pattern;
    while (texts_next(&patterns, &pattern)) {
        if (list->ptr[list->len - 1] != '[')
            buf_char(list, ',');
        jsonw_str(list, pattern);
    }
}

/* Tells callers their own patterns for reading, so that the page can lead them there. */
static void rights_handle(const struct api_call *call, struct api_result *out)
{
    if (!api_identify(call, out))
        return;
    const struct version *version = view_version(call->view);
    const struct accounts *accounts = version_accounts(version);
    const struct caller *caller = &call->view->caller;
    struct buf *body = &out->reply.body;
    buf_lit(body, "{\"read\":[");
    if (api_may(call, &(struct grant_ask){.need = GRANT_ROOT})) {
        buf_lit(body, "\"/*\"");
    } else if (caller->kind == CALLER_USER) {
        bool is_root;
        struct texts roles = user_roles(accounts_user(accounts, caller->user), &is_root);
        for (struct span name; texts_next(&roles, &name);)
            add_read_patterns(body, accounts_role(accounts, name));
    } else {
        add_read_patterns(body, accounts_role(accounts, ACCOUNT_GUEST));
    }
    buf_lit(body, "],\"index\":");
    buf_u64(body, version_index(version));
    buf_lit(body, "}\n");
    out->reply.status = 200;
    out->reply.type = API_TYPE_JSON;
}

const struct api_route ui_routes[] = {
    {"/ui/rights", rights_handle, ACCESS_BY_HANDLER, ROUTE_GET, "GET"},
    {"/ui", ui_handle, ACCESS_PUBLIC, ROUTE_GET | ROUTE_HEAD | ROUTE_BELOW, "GET,HEAD"},
    {0},
};
