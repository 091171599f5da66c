/* roll: the table of members as the handlers of /v2/members share it. */
#pragma once

#include "api/common/call.h"
#include "data/codec/command.h"

struct roll_row {
    uint64_t id;
    struct command_member info; /* zeroes when nothing is known but the id; URLs are sorted */
};

struct roll {
    unsigned n;
    struct member_ref refs[LIMIT_MEMBERS]; /* hold the bytes */
    struct roll_row rows[LIMIT_MEMBERS];
};

void roll_read(struct roll *t, struct engine *e);
void roll_fini(struct roll *t);
/* NULL: no such member. */
const struct roll_row *roll_find(const struct roll *t, uint64_t id);
/* What INFO, an encoded COMMAND_MEMBER or NULL, says of member ID; borrows from it. */
void roll_row_read(struct roll_row *row, uint64_t id, struct blob *info);
void roll_sort_urls(struct span *urls, unsigned n);
/* As plain text. */
void roll_join_urls(struct buf *b, const struct span *urls, unsigned n, const char *separator);
/* As /v2/members writes them. */
void roll_render_urls(struct buf *b, const struct span *urls, unsigned n);
void roll_render(struct buf *b, const struct roll_row *m);
/* The same without the braces, so that the caller can add fields. */
void roll_render_fields(struct buf *b, const struct roll_row *m);
