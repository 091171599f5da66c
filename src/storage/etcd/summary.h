/* summary: what came over, and what could not. */
#pragma once

#include "storage/etcd/etcd_store.h"

/* S is finished. Fills in version and accounts, and notes what is lost. ERR_NOT_FOUND: there is no
 * v2 data. */
int summary_make(struct etcd_store *s, const struct etcd_conf *conf, struct etcd_info *info,
                 struct err *e) CP_MUST_CHECK;
