/* grant: whether a caller may do something. The only place where that is decided; what nobody has
 * allowed is refused. Decides as etcd 3.4 does, except that the patterns for a directory and for
 * all in it add up to a recursive read, and that a guest needs a star as users do, unless the
 * request has guest_needs_no_star. */
#pragma once

#include "data/store/account.h"

/* What is asked for. */
enum grant_need {
    GRANT_NEVER, /* nobody has said what it needs */
    GRANT_ROOT,  /* who has the role root */
    GRANT_READ,  /* whose role has a pattern for reading the key */
    GRANT_WRITE,
    GRANT_BACKUP, /* a user whose role has BACKUP_RIGHT; etcd has no such right */
};

struct grant_ask {
    enum grant_need need;
    struct span key; /* READ, WRITE: as the request names it; the root without slash is empty */
    bool recursive;  /* needs a pattern with a star */
    /* The policy has this field, and the request asks for no more than etcd's recursive=true. */
    bool guest_needs_no_star;
};

enum caller_kind {
    CALLER_NOBODY, /* claims to be somebody, and is not */
    CALLER_GUEST,  /* claims nothing */
    CALLER_USER,
};

struct caller {
    enum caller_kind kind;
    struct span user; /* USER: proven */
};

bool grant_allows(const struct accounts *a, const struct caller *c, const struct grant_ask *ask);
/* Whether everybody may read or write every key although auth is on. NEEDS_NO_STAR is the
 * policy's guest_needs_no_star. */
bool grant_guest_is_root(const struct accounts *a, bool needs_no_star);
/* Whether authentication is enabled, and yet a request without a password may write every key. */
bool grant_guest_writes_all(const struct accounts *a);
