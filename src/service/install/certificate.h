/* Checks /etc/copse/cert.pem for `service install`. */
#pragma once

#include "service/host.h"

/* Refuses unless the settings use that file, and it works for each of its uses. */
int certificate_check(struct host *h) CP_MUST_CHECK;
/* Waits until the running server shows the certificate CHAIN, and says so. */
int certificate_wait(struct host *h, struct span chain) CP_MUST_CHECK;
