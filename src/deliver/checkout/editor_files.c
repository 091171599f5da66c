#include "deliver/checkout/editor_files.h"

#include "base/check.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

bool is_left_by_editor(const char *path)
{
    /* Those of Emacs, Vim, nano and Kate: for templates, and then for files for inclusion. */
    static const char *const patterns[] = {
        "?*.j[2q]~",           "?*.j[2q].~[0-9]*~", "?*.j[2q].bak", "?*.j[2q].save",
        "?*.j[2q].save.[0-9]", ".#*.j[2q]",         "#*.j[2q]#",    ".*.j[2q].sw[a-p]",
        ".*.j[2q].un~",        ".*.j[2q].kate-swp", ".#_*",         "#_*#",
        "._*.sw[a-p]",         "._*.un~",           "._*.kate-swp",
    };
    const char *name = strrchr(path, '/') + 1;

    for (size_t i = 0; i < CP_COUNT(patterns); i++) {
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    }
    /* Emacs locks any file with a link that leads nowhere. */
    return strncmp(name, ".#", 2) == 0 && access(path, F_OK) != 0;
}
