#include "server/proxy/cluster_file.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/json/gojson_object.h"
#include "base/json/jsonw.h"
#include "storage/disk/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#define BYTES_MAX 1048576

int cluster_file_write(const char *data_dir, uint64_t cluster_id, const struct span *urls,
                       unsigned n, struct err *e)
{
    struct buf text = {0}, dir = {0}, path = {0};

    buf_lit(&text, "{\"PeerURLs\":[");
    for (unsigned i = 0; i < n; i++) {
        if (i > 0)
            buf_char(&text, ',');
        jsonw_str(&text, urls[i]);
    }
    buf_printf(&text, "],\"ClusterID\":\"%" PRIx64 "\"}\n", cluster_id);
    buf_printf(&dir, "%s/proxy", data_dir);
    buf_printf(&path, "%s/cluster", buf_cstr(&dir));

    int rc = datadir_make(buf_cstr(&dir), e);

    if (rc == 0)
        rc = durable_file_replace(AT_FDCWD, buf_cstr(&path), buf_as_span(&text), 0600, e);
    buf_fini(&text);
    buf_fini(&dir);
    buf_fini(&path);
    return rc;
}

static bool parse(struct span text, struct buf *out, uint64_t *cluster_id)
{
    struct span id = {0};
    struct gojson_walk urls = {0};
    const struct gojson_field fields[] = {
        {"PeerURLs", .list = &urls}, {"ClusterID", .text = &id}, {0}};
    struct buf strings = {0};
    unsigned n = 0;
    bool ok = gojson_parse(text, (struct gojson_field){.object = fields}, &strings);

    if (ok && id.len > 0 && cluster_id != NULL)
        ok = hex_u64(id, cluster_id);
    while (ok && gojson_next_item(&urls)) {
        if (n++ > 0)
            buf_char(out, ',');
        ok = gojson_kind(&urls) == GOJSON_STRING;
        if (ok)
            gojson_string(&urls, out);
    }
    buf_fini(&strings);
    return ok && n > 0;
}

int cluster_file_read(const char *data_dir, struct buf *out, uint64_t *cluster_id, struct err *e)
{
    struct buf path = {0}, text = {0};

    buf_printf(&path, "%s/proxy/cluster", data_dir);

    int rc = file_read(buf_cstr(&path), BYTES_MAX, &text);

    if (rc == -ENOENT || rc == -ENOTDIR)
        rc = ERR_NOT_FOUND;
    else if (rc < 0)
        (void)err_sys(e, -rc, "read %s", buf_cstr(&path));
    else if (!parse(buf_as_span(&text), out, cluster_id))
        rc = err_set(e, ERR_CORRUPT,
                     "%s has no {\"PeerURLs\":[…]}: remove the file, and start with "
                     "--proxy and --initial-cluster",
                     buf_cstr(&path));
    buf_fini(&path);
    buf_fini(&text);
    return rc;
}
