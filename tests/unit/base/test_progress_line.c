/* What is told of long work, on a terminal and elsewhere. */
#include "base/progress_line.h"
#include "test.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Gives what the three steps of a work write, each as if the time for it had come. */
static void run(struct progress_line *p, char *text, size_t size)
{
    FILE *file = tmpfile();
    int errors = dup(STDERR_FILENO);
    ck_assert_ptr_nonnull(file);
    dup2(fileno(file), STDERR_FILENO);
    for (unsigned i = 1; i <= 3; i++) {
        progress_line_update(p, i, 4);
        p->next_ns = i == 2 ? UINT64_MAX : 0;
    }
    progress_line_part(p, 80, 100);
    p->next_ns = 0;
    progress_line_update(p, 9, 4); /* an estimate may be too low */
    progress_line_clear(p);
    fflush(stderr);
    dup2(errors, STDERR_FILENO);
    close(errors);
    rewind(file);
    text[fread(text, 1, size - 1, file)] = '\0';
    fclose(file);
}

TEST(lines)
{
    struct progress_line p;
    char text[200];
    progress_line_begin(&p, "restore"); /* the first second is silent */
    p.terminal = false;
    run(&p, text, sizeof(text));
    ck_assert_str_eq(text, "copse: restore: 50 %\ncopse: restore: 100 %\n");
}

TEST(terminal)
{
    struct progress_line p;
    char text[200];
    progress_line_begin(&p, "restore");
    p.terminal = true;
    run(&p, text, sizeof(text));
    ck_assert_str_eq(text, "\rcopse: restore: 50 %\x1b[K\rcopse: restore: 100 %\x1b[K\r\x1b[K");
}
