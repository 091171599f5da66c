/* cluster_file: DATA-DIR/proxy/cluster, by which a proxy finds the members when it starts again:
 * {"PeerURLs":["URL",…]}, as etcd writes it. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

/* Replaces the file by rename; makes the directory. */
int cluster_file_write(const char *data_dir, const struct span *urls, unsigned n,
                       struct err *e) CP_MUST_CHECK;
/* Appends the URLs to OUT, comma-separated. ERR_NOT_FOUND: there is no file. */
int cluster_file_read(const char *data_dir, struct buf *out, struct err *e) CP_MUST_CHECK;
