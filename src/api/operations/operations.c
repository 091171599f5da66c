#include "api/operations/operations.h"
#include "api/common/admit.h"
#include "api/common/reply.h"
#include "api/routes.h"
#include "base/proto/compat.h"

static void version_handle(const struct api_call *call, struct api_result *out)
{
    api_fixed(&out->reply, 200, API_TYPE_JSON, SPAN(COMPAT_VERSION_JSON));
    (void)api_tell_if_sick(call, &out->reply); /* this is what a proxy asks for */
}

const struct api_route operations_routes[] = {
    {"/v2/stats/self", stats_self_handle, ACCESS_PUBLIC, ROUTE_GET, "GET"},
    {"/v2/stats/store", stats_store_handle, ACCESS_PUBLIC, ROUTE_GET, "GET"},
    {"/v2/stats/leader", stats_leader_handle, ACCESS_PUBLIC, ROUTE_GET, "GET"},
    {"/v2/backup", backup_handle, ACCESS_BY_HANDLER, ROUTE_GET, "GET"},
    {"/version", version_handle, ACCESS_PUBLIC, ROUTE_GET, "GET"},
    {"/debug/vars", vars_handle, ACCESS_PUBLIC, ROUTE_GET, "GET"},
    {"/config/local/log", log_level_handle, ACCESS_ROOT, ROUTE_PUT, "PUT"},
    {"/health", health_handle, ACCESS_PUBLIC, ROUTE_GET | ROUTE_HEAD | ROUTE_HEALTH, "GET,HEAD"},
    {"/livez", livez_handle, ACCESS_PUBLIC, ROUTE_GET | ROUTE_HEAD | ROUTE_HEALTH, "GET,HEAD"},
    {"/readyz", readyz_handle, ACCESS_PUBLIC, ROUTE_GET | ROUTE_HEAD | ROUTE_HEALTH, "GET,HEAD"},
    {0},
};
