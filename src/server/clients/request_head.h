/* request_head: takes what the API needs from a head, and refuses targets, hosts and expectations
 * as Go's server does. */
#pragma once

#include "server/clients/request.h"

/* Fills in the head of K. Returns false if it has refused the request. */
bool request_head_take(struct request *k, const struct httpd_head *head);
