/* index_file: see index_file.h. */
#include "cli/watch/index_file.h"
#include "base/durable_file.h"
#include "base/file.h"
#include "base/num.h"
#include "base/saved_text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define FILE_MAX 4096
#define BLANKS   " \t\n\v\f\r"

static bool parse(struct buf *text, uint64_t *index, struct buf *cluster_id)
{
    if (strlen(buf_cstr(text)) != text->len)
        return false;

    char *rest;
    const char *number = strtok_r(text->ptr, BLANKS, &rest);
    const char *id = strtok_r(NULL, BLANKS, &rest);

    if (id == NULL || strtok_r(NULL, BLANKS, &rest) != NULL)
        return false;
    buf_span(cluster_id, span_of(id));
    return num_u64(span_of(number), index) && *index > 0;
}

bool index_file_read(const char *path, uint64_t *index, struct buf *cluster_id)
{
    struct buf text = {0};
    int rc = file_read(path, FILE_MAX, &text);
    bool good = rc == -ENOENT || (rc == 0 && saved_text_clean(&text) &&
                                  parse(&text, index, cluster_id));

    if (rc == -ENOENT)
        *index = 0;
    else if (rc != 0 && rc != -EFBIG)
        fprintf(stderr, "%s: %s\n", path, strerror(-rc));
    else if (!good)
        fprintf(stderr, "%s is not an index file of exec-watch: name another file\n", path);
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
