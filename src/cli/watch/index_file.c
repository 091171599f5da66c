/* index_file: see index_file.h. */
#include "cli/watch/index_file.h"
#include "base/durable_file.h"
#include "base/file.h"
#include "base/num.h"
#include "base/saved_text.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define FILE_MAX 4096

static struct span next_word(struct span *rest)
{
    size_t length = 0;

    while (rest->len > 0 && isspace((unsigned char)rest->ptr[0]))
        *rest = span_from(*rest, 1);
    while (length < rest->len && !isspace((unsigned char)rest->ptr[length]))
        length++;

    struct span word = span_make(rest->ptr, length);

    *rest = span_from(*rest, length);
    return word;
}

static bool parse(struct span text, uint64_t *index, struct buf *cluster_id)
{
    if (!num_u64(next_word(&text), index) || *index == 0)
        return false;
    buf_span(cluster_id, next_word(&text));
    return cluster_id->len > 0 && next_word(&text).len == 0;
}

bool index_file_read(const char *path, uint64_t *index, struct buf *cluster_id)
{
    struct buf text = {0};
    int rc = file_read(path, FILE_MAX, &text);
    bool good = rc == -ENOENT || (rc == 0 && saved_text_clean(&text) &&
                                  parse(buf_as_span(&text), index, cluster_id));

    if (rc == -ENOENT)
        *index = 0;
    else if (rc != 0 && rc != -EFBIG)
        fprintf(stderr, "%s: %s\n", path, strerror(-rc));
    else if (!good)
        fprintf(stderr,
                "%s is no index file of exec-watch: name another file, or remove it to begin with "
                "the present state\n",
                path);
    buf_fini(&text);
    return good;
}

bool index_file_write(const char *path, uint64_t index, struct span cluster_id)
{
    struct buf text = {0};

    buf_printf(&text, "%llu ", (unsigned long long)index);
    buf_span(&text, cluster_id);
    buf_char(&text, '\n');

    int errnum = -durable_file_replace(AT_FDCWD, path, buf_as_span(&text), 0666, NULL);

    if (errnum != 0)
        fprintf(stderr, "%s: %s\n", path, strerror(errnum));
    buf_fini(&text);
    return errnum == 0;
}
