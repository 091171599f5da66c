/* user_agent: what the headers of a request tell about the program that sent it. Members and the
 * proxy must draw the same conclusions. Pure. */
#pragma once

#include "net/httpd/httpd.h"

/* Whether the request has none of User-Agent, Accept and Accept-Encoding, which is how every
 * version of copse's own client asks. That client takes an empty response to a watch as a reason to
 * try another member. Scripts take it for a change. */
bool user_agent_is_copse(const struct httpd_head *head);
/* Whether it is a Go program that does not name itself, such as etcd's etcdctl. etcd's Go client
 * repeats a watch after an empty response, but gives up an address each time that a response is
 * broken off. So an orderly stop must end its watch with a whole response. */
bool user_agent_is_go(const struct httpd_head *head);
/* Whether it asks for server-sent events, as the EventSource of a browser does. */
bool user_agent_takes_events(const struct httpd_head *head);
