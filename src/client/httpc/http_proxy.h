/* http_proxy: which proxy the environment names, by the rules of Go's net/http. */
#pragma once

/* The proxy for URL; "" for none. */
const char *http_proxy_for(const char *url);
/* The name of the variable that holds this proxy. */
const char *http_proxy_variable(const char *url);
/* The hosts that need none, as libcurl takes them. */
const char *http_proxy_exceptions(void);
