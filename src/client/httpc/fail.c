#include "client/httpc/fail.h"

#include "base/num.h"
#include "base/proto/v2.h"

#include <ctype.h>

bool fail_is_missing(const struct fail *f)
{
    return f->code == V2_KEY_NOT_FOUND || f->code == V2_NOT_DIR;
}

int fail_explain(const struct fail *f, struct err *e)
{
    size_t bytes = f->index_at > 0 ? num_min(f->index_at, f->text.len) : f->text.len;
    struct buf line = {0};

    for (size_t i = 0; i < bytes; i++) {
        if ((unsigned char)f->text.ptr[i] >= ' ')
            buf_char(&line, f->text.ptr[i]);
    }
    buf_span(&line, buf_as_span(&f->lack));
    err_set(e, ERR_NET, "%s", buf_cstr(&line));
    buf_fini(&line);
    return ERR_NET;
}

void fail_add_errno(struct buf *out, int errnum)
{
    const char *words = strerror(errnum);

    buf_printf(out, "%c%s", tolower((unsigned char)words[0]), words + 1);
}
