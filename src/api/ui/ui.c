/* ui: the page at /ui/. Its files lie in src/api/ui/page; the program contains them as they are. */
#include "api/ui/ui.h"

#include "api/common/reply.h"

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

const struct api_route ui_routes[] = {
    {"/ui", ui_handle, ACCESS_PUBLIC, ROUTE_GET | ROUTE_HEAD | ROUTE_BELOW, "GET,HEAD"},
    {0},
};
