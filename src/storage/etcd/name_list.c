#include "storage/etcd/name_list.h"

#define SHOWN      10
#define NAME_BYTES 60

void name_list_add(struct name_list *l, struct span name)
{
    l->n++;
    if (l->n > SHOWN + 1)
        return;
    if (l->n > 1)
        buf_lit(&l->text, ", ");
    size_t len = l->n > SHOWN ? 0 : name.len;
    for (size_t i = 0; i < len && i < NAME_BYTES; i++) {
        unsigned char c = (unsigned char)name.ptr[i];
        buf_char(&l->text, c < 0x20 || c == 0x7f ? '?' : (char)c);
    }
    if (l->n > SHOWN || len > NAME_BYTES)
        buf_lit(&l->text, "…");
}
