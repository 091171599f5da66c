#include "server/discovery/claim.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "storage/disk/datadir.h"

#define NAME      "discovery"
#define BYTES_MAX 65536

static void add_text(struct buf *text, struct span token, struct span id)
{
    buf_span(text, token);
    buf_char(text, ' ');
    buf_span(text, id);
    buf_char(text, '\n');
}

bool claim_is(const char *data_dir, struct span token, struct span id)
{
    struct buf path = {0}, text = {0}, wanted = {0};
    buf_printf(&path, "%s/" NAME, data_dir);
    add_text(&wanted, token, id);
    bool is = file_read(buf_cstr(&path), BYTES_MAX, &text) == 0 &&
              span_eq(buf_as_span(&text), buf_as_span(&wanted));
    buf_fini(&path);
    buf_fini(&text);
    buf_fini(&wanted);
    return is;
}

int claim_make(const char *data_dir, struct span token, struct span id, struct err *e)
{
    struct buf path = {0}, text = {0};
    buf_printf(&path, "%s/" NAME, data_dir);
    add_text(&text, token, id);
    int rv = datadir_make(data_dir, e);
    if (rv == 0)
        rv = durable_file_replace(AT_FDCWD, buf_cstr(&path), buf_as_span(&text), 0600, e);
    buf_fini(&path);
    buf_fini(&text);
    return rv;
}

int claim_drop(const char *data_dir, struct err *e)
{
    struct buf path = {0};
    buf_printf(&path, "%s/" NAME, data_dir);
    int rv = durable_file_remove(AT_FDCWD, buf_cstr(&path), e);
    buf_fini(&path);
    return rv;
}
