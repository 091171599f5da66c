/* The warning that guests may do everything although authentication is enabled. Clients recognise
 * it by its whole text, to print the command for their own cluster, so the text must not change. */
#pragma once

#define OPEN_GUEST_EFFECT  "whoever sends no password may read or write every key"
#define OPEN_GUEST_REVOKE  "role revoke --path '/*' --readwrite"
#define OPEN_GUEST_REMEDY  "run copse -u root " OPEN_GUEST_REVOKE " guest"
#define OPEN_GUEST_WARNING OPEN_GUEST_EFFECT ": " OPEN_GUEST_REMEDY
