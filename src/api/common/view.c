#include "api/common/view.h"

const struct version *view_version(struct view *v)
{
    if (v->version == NULL) {
        v->raft_index = engine_raft_index(v->engine);
        v->raft_term = engine_raft_term(v->engine);
        v->version = store_pin(engine_store(v->engine), v->slot);
    }
    return v->version;
}

int view_keep(struct view *v)
{
    int pin = store_pin_keep(engine_store(v->engine), v->slot);
    if (pin >= 0)
        v->version = NULL;
    return pin;
}

void view_end(struct view *v)
{
    if (v->version != NULL)
        store_unpin(engine_store(v->engine), v->slot);
    v->version = NULL;
}
