/* The keys that pull or run reads, at one index: see inputs.h. */
#include "deliver/inputs/inputs.h"

#include "base/crc32c.h"
#include "base/hash.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdio.h>

struct inputs *inputs_new(size_t count)
{
    struct inputs *inputs = mem_zalloc(sizeof(*inputs));

    inputs->items = mem_zalloc(count * sizeof(*inputs->items));
    inputs->count = count;
    return inputs;
}

void inputs_free(struct inputs *inputs)
{
    if (inputs == NULL)
        return;
    for (size_t i = 0; i < inputs->count; i++)
        mem_free(inputs->items[i].content);
    mem_free(inputs->items);
    text_store_fini(&inputs->texts);
    mem_free(inputs);
}

static struct span keep(struct inputs *inputs, struct span text)
{
    return text.len > 0 ? span_make(text_store_add(&inputs->texts, text, SPAN("")), text.len)
                        : SPAN("");
}

static uint32_t stamp_field(uint32_t stamp, struct span text)
{
    return crc32c(text.len > 0 ? crc32c(stamp, text.ptr, text.len) : stamp, "", 1);
}

static uint32_t stamp_node(uint32_t stamp, const struct listing_node *node)
{
    char index[24] = "";

    if (!node->dir)
        snprintf(index, sizeof(index), "%" PRIu64, node->modified);
    return stamp_field(stamp_field(stamp, node->key),
                       node->has_expiration && !node->dir ? node->value : span_of(index));
}

int inputs_set(struct inputs *inputs, size_t at, struct span key, const struct listing_node *nodes,
               size_t count, struct err *e)
{
    struct input *input = &inputs->items[at];

    input->key = keep(inputs, key);
    if (count == 0)
        return 0;
    input->content = mem_alloc(count * sizeof(*input->content));
    for (size_t i = 0; i < count; i++) {
        const struct listing_node *node = &nodes[i];

        if (node->damaged_key)
            return content_refuse(node->key, "the name is not UTF-8", e);
        input->content[i] = (struct content){.key = keep(inputs, node->key),
                                             .value = keep(inputs, node->value),
                                             .is_dir = node->dir};
        input->stamp = stamp_node(input->stamp, node);
    }
    return content_link(input->content, count)
               ? 0
               : err_set(e, ERR_MALFORMED, "the listing of the server is no sorted tree");
}

static uint64_t hash_more(uint64_t hash, uint64_t kind, struct span text)
{
    return hash_keyed((const uint64_t[]){hash, kind}, text);
}

uint64_t inputs_hash(const struct inputs *inputs, const bool *is_live, bool live)
{
    enum { INPUT, KEY, VALUE };
    uint64_t hash = 0;

    for (size_t i = 0; i < inputs->count; i++) {
        const struct content *top = inputs->items[i].content;

        if (is_live[i] != live)
            continue;
        hash = hash_more(hash, INPUT, inputs->items[i].key);
        for (size_t k = 0; top != NULL && k < top->count; k++) {
            hash = hash_more(hash, KEY, top[k].key);
            if (!top[k].is_dir)
                hash = hash_more(hash, VALUE, top[k].value);
        }
    }
    return hash | 1;
}
