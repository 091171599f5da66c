/* trio_wire: joins the members of a trio in memory. */
#pragma once

#include "trio.h"

/* What the engine of M sends with; mem_free. */
struct wire *trio_wire(struct trio_member *m);
/* M gets what the others send from now on. */
void trio_wire_begin(struct trio_member *m, struct engine *engine);
/* Nobody sends to M any more. */
void trio_wire_end(struct trio_member *m);
