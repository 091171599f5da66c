/* load_tree: the nodes in a snapshot's JSON into stores. Its size is that of the tree many times
 * over, so it is read in one pass from front to end. */
#pragma once

#include "base/json/gojson_walk.h"
#include "data/store/bulk.h"
#include "storage/etcd/name_list.h"

struct tree_loader {
    struct gojson_walk walk;    /* at the object of the root, then behind it */
    struct bulk *keys, *system; /* see etcd_store.h */
    bool unordered;             /* names may be in another order than their bytes */
    struct name_list *too_long;
    void (*passed)(void *ctx, const char *at); /* the bytes before AT are read; often called */
    void *ctx;
    struct buf path, name, value; /* zeroed */
};

int load_tree(struct tree_loader *l, struct err *e) CP_MUST_CHECK;
