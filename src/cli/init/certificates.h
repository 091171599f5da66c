/* Makes ECDSA keys and their certificates. All buffers hold PEM; results are appended. */
#pragma once

#include "cli/init/member_list.h"

/* The common name of all members. They refuse other certificates of the same authority. */
#define MEMBER_COMMON_NAME "copse-member"

/* Apple's systems refuse the certificate of a server if it lasts longer. */
#define APPLE_DAYS_MAX 825

struct authority {
    struct buf key, certificate;
    /* Set by certificates_find_authority. */
    int64_t days_left;
    bool is_foreign; /* init has not made the certificate */
};

int certificates_make_key(struct buf *key, struct err *e) CP_MUST_CHECK;
/* Makes the certificate for the key of `a`. Its name follows from the key, so a later one is as
 * good as the first for all that either has signed. */
int certificates_make_authority(struct authority *a, unsigned days, struct err *e) CP_MUST_CHECK;
/* Takes the certificate for the key of `a` from `trusted`, the text of ca.pem. */
int certificates_find_authority(struct authority *a, const struct buf *trusted,
                                struct err *e) CP_MUST_CHECK;
/* Appends the certificates of `trusted` that `out` lacks, except those for the key of `a`. */
int certificates_keep_others(const struct authority *a, const struct buf *trusted, struct buf *out,
                             struct err *e) CP_MUST_CHECK;
/* Returns the days for which it was made, or 0 if it cannot be read. */
unsigned certificates_days(const struct buf *certificate);
/* The member shows it as a server, and when it calls other members. It is valid for the member's
 * hosts, and for the comma-separated `more_hosts`. */
int certificates_sign(const struct authority *a, const struct planned_member *m,
                      const char *more_hosts, const struct buf *key, unsigned days,
                      struct buf *certificate, struct err *e) CP_MUST_CHECK;
