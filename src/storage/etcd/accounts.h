/* accounts: users and roles, which etcd keeps as JSON in keys below /2. */
#pragma once

#include "data/store/account.h"
#include "data/store/store.h"
#include "storage/etcd/name_list.h"

/* Gives those in the published version of SYSTEM (see etcd_store.h), one reference; NULL: there are
 * none yet. Adds to LEFT_OUT those beyond copse's limits, and those that are no accounts. */
const struct accounts *accounts_read(struct store *system, struct name_list *left_out);
