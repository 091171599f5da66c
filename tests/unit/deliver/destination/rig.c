#include "rig.h"

#include "client/program/shell.h"
#include "deliver/files/file_tree.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static char home[32];

void enter_home(void)
{
    strcpy(home, "/tmp/copse-test-XXXXXX");
    ck_assert_int_eq(chdir(mkdtemp(home)), 0);
}

void leave_home(void)
{
    ck_assert_int_eq(chdir("/"), 0);
    ck_assert_int_eq(files_remove(AT_FDCWD, home), 0);
}

void sh(const char *text)
{
    struct err e;

    ck_assert_msg(shell_run(&(struct shell_command){.purpose = "sh", .text = text}, &e) == 0,
                  "%s: %s", text, e.text);
}
