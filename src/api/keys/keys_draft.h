/* keys_draft: a request for /v2/keys while it is parsed. For keys_parse.c and keys_extensions.c.
 * Each function returns false once the request is refused. */
#pragma once

#include "api/common/form.h"
#include "api/keys/keys_parse.h"

/* What the checks gather besides the request itself. */
struct keys_draft {
    struct keys_request *k;
    enum v2_method method;
    struct form form;
    bool wait, dir, no_value, refresh, has_ttl, has_prev_exist, prev_exist;
    uint64_t prev_index, ttl_s;
};

/* Always false. */
bool keys_refuse(struct keys_request *k, enum v2_code code, const char *cause);
bool keys_refuse_value(struct keys_request *k, enum v2_code code, enum form_name name);
/* Absent leaves *OUT alone; present and empty is wrong. */
bool keys_read_u64(struct keys_draft *d, enum form_name name, enum v2_code code, uint64_t *out);

/* keys_extensions.c: the parameters that v2 does not have. Only needed when one of them is there.
 */
bool keys_read_extensions(struct keys_draft *d, const struct api_request *rq);
/* The conditions in headers, after those in parameters. */
bool keys_read_tags(struct keys_draft *d, const struct api_request *rq);
