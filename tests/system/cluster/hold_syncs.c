/* For LD_PRELOAD: fdatasync does not return while the file exists that HOLD_SYNCS names. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fildes)
{
    const char *path = getenv("HOLD_SYNCS");

    while (path != NULL && access(path, F_OK) == 0)
        usleep(50000);
    return (int)syscall(SYS_fdatasync, fildes);
}
