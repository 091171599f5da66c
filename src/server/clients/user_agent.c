#include "server/clients/user_agent.h"

bool user_agent_is_copse(const struct httpd_head *head)
{
    return httpd_find_header(head, "User-Agent").ptr == NULL &&
           httpd_find_header(head, "Accept").ptr == NULL &&
           httpd_find_header(head, "Accept-Encoding").ptr == NULL;
}

bool user_agent_is_go(const struct httpd_head *head)
{
    return span_starts(httpd_find_header(head, "User-Agent"), SPAN("Go-http-client/"));
}

bool user_agent_takes_events(const struct httpd_head *head)
{
    return span_contains(httpd_find_header(head, "Accept"), SPAN("text/event-stream"));
}
