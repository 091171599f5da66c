/* What operators and their tools ask: health, figures, backups. */
#pragma once

#include "api/common/call.h"

api_handler backup_handle;
api_handler health_handle;
api_handler livez_handle;
api_handler readyz_handle;
api_handler stats_self_handle;
api_handler stats_store_handle;
api_handler stats_leader_handle;
api_handler vars_handle;
api_handler log_level_handle;
