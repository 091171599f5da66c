#include "server/discovery/retry.h"

#include "base/log.h"

void retry_pause(struct retry *r, const char *reason)
{
    unsigned pause_s = r->next_s > 0 ? r->next_s : 1;
    log_warn("discovery.retry", LOG_S("reason", reason), LOG_U("in_s", pause_s),
             LOG_S("do", "check the discovery service or the name server"));
    r->calls->tell(r->calls->ctx, "discovery: no answer, trying again");
    r->calls->sleep_s(r->calls->ctx, pause_s);
    r->next_s = 2 * pause_s < DISCOVERY_PAUSE_S_MAX ? 2 * pause_s : DISCOVERY_PAUSE_S_MAX;
}
