/* etcd: its log, snapshots and requests, as bytes. tests/system/admin/etcd_dirs.py has whole directories.
 */
#include "rig.h"

#include <stdlib.h>

void take_note(void *ctx, const char *text)
{
    buf_printf(ctx, "%s\n", text);
}
