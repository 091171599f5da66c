#include "service/install/variables_edit.h"

#include "base/file.h"
#include "base/saved_text.h"
#include "service/install/identity.h"
#include "service/install/replace.h"
#include "service/variables.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns the length of the first variable or comment of TEXT, with its newline. A value goes on in
 * the next line after a backslash, or if it has begun with a quote that is still open. */
static size_t entry_length(struct span text)
{
    struct span rest = text, line = span_trim_space(span_cut(&rest, '\n')), value = line;

    (void)span_cut(&value, '=');
    value = span_trim_space(value);
    if (value.len == 0 || line.ptr[0] == '#' || line.ptr[0] == ';')
        return text.len - rest.len;

    char first = value.ptr[0];
    bool is_quoted = first == '"' || first == '\'';

    for (size_t i = (size_t)(value.ptr - text.ptr) + is_quoted; i < text.len; i++) {
        if (text.ptr[i] == '\\' && !(is_quoted && first == '\''))
            i++;
        else if (is_quoted)
            is_quoted = text.ptr[i] != first;
        else if (text.ptr[i] == '\n')
            return i + 1;
    }
    return text.len;
}

static void add_lines(struct buf *out, const char *prefix, struct span lines)
{
    while (lines.len > 0) {
        buf_span(out, span_of(prefix));
        buf_span(out, span_cut(&lines, '\n'));
        buf_char(out, '\n');
    }
}

void variables_edit_apply(struct variables_edit *edit, struct span old)
{
    bool has_existing = false;

    while (old.len > 0) {
        struct span entry = span_make(old.ptr, entry_length(old)), value = entry;
        struct span name = span_trim_space(span_cut(&value, '='));
        bool is_wanted =
            edit->adds_existing && span_eq(span_trim_space(entry), SPAN(VARIABLES_EXISTING));

        if (span_starts(name, BYTE_ORDER_MARK))
            name = span_from(name, BYTE_ORDER_MARK.len);

        bool is_dropped = edit->drops_identity && !is_wanted && identity_has_variable(name);

        add_lines(&edit->text, is_dropped ? "#" : "", entry);
        if (is_dropped)
            add_lines(&edit->changes, "Commented out in " VARIABLES_FILE ": ", name);
        else if (span_eq(name, SPAN(VARIABLES_STATE)))
            has_existing = is_wanted;
        old = span_from(old, entry.len);
    }
    if (edit->adds_existing && !has_existing) {
        buf_lit(&edit->text, VARIABLES_EXISTING "\n");
        buf_lit(&edit->changes, "Added to " VARIABLES_FILE ": " VARIABLES_EXISTING "\n");
    }
}

int variables_edit_plan(struct variables_edit *edit, struct err *e)
{
    SCOPED(buf) old = {0};
    int rv = file_read(VARIABLES_FILE, LIMIT_CONFIG_BYTES, &old);

    variables_edit_apply(edit, buf_as_span(&old));
    if (rv != 0 && rv != -ENOENT)
        return err_sys(e, -rv, "read " VARIABLES_FILE);
    if (rv == 0 && edit->changes.len > 0 && access(VARIABLES_FILE, W_OK) != 0)
        return err_sys(e, errno, VARIABLES_FILE " cannot be changed");
    return 0;
}

/* If the file is a link, its target changes, as it does when other commands append a line. */
int variables_edit_write(struct variables_edit *edit, struct err *e)
{
    if (edit->changes.len == 0)
        return 0;

    char target[PATH_MAX];
    struct file_access access = {.mode = 0644};
    struct stat st;
    bool exists = realpath(VARIABLES_FILE, target) != NULL && stat(target, &st) == 0;

    if (exists)
        access = (struct file_access){st.st_mode & ACCESSPERMS, st.st_uid, st.st_gid};
    else if (errno != ENOENT)
        return err_sys(e, errno, "find " VARIABLES_FILE);

    int rv = replace_ensure_directory(VARIABLES_DIR, e);

    if (rv == 0)
        rv = replace_file(exists ? target : VARIABLES_FILE, buf_as_span(&edit->text), access, true,
                          e);
    if (rv == 0)
        fputs(buf_cstr(&edit->changes), stdout);
    return rv;
}

void variables_edit_fini(struct variables_edit *edit)
{
    buf_fini(&edit->text);
    buf_fini(&edit->changes);
}
