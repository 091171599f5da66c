#include "data/store/job_keys.h"

#include "base/check.h"
#include "data/store/node.h"
#include "data/store/tree.h"

const struct node *job_keys_find(const struct node *queue, enum queue_kind kind, struct span name)
{
    char text[sizeof QUEUE_NOTE_PREFIX + QUEUE_NAME_DIGITS]; /* the longest prefix */
    struct span prefix = span_of(queue_hidden_prefixes[kind]);
    if (queue == NULL || !node_is_dir(queue))
        return NULL;
    CP_ASSERT(prefix.len + name.len <= sizeof text);
    memcpy(text, prefix.ptr, prefix.len);
    memcpy(text + prefix.len, name.ptr, name.len);
    return tree_find(node_body(queue)->kids, span_make(text, prefix.len + name.len));
}
