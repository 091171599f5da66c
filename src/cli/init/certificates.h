/* Makes ECDSA keys and their certificates. All buffers hold PEM; results are appended. */
#pragma once

#include "cli/init/member_list.h"

/* The common name of all members. They refuse other certificates of the same authority. */
#define MEMBER_COMMON_NAME "copse-member"

struct authority {
    struct buf key, certificate;
};

int certificates_make_key(struct buf *key, struct err *e) CP_MUST_CHECK;
/* Makes the certificate for the key of `a`. Its name follows from the key, so a later one is as
 * good as the first for all that either has signed. */
int certificates_make_authority(struct authority *a, unsigned days, struct err *e) CP_MUST_CHECK;
/* Returns an error unless the key and the certificate of `a` belong together. Sets the days for
 * which the certificate is still valid. */
int certificates_check_authority(const struct authority *a, int64_t *days_left,
                                 struct err *e) CP_MUST_CHECK;
/* The member shows it as a server, and when it calls other members. */
int certificates_sign(const struct authority *a, const struct planned_member *m,
                      const struct buf *key, unsigned days, struct buf *certificate,
                      struct err *e) CP_MUST_CHECK;
