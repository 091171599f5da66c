/* own_tls: TLS for the server of a test, with a new key and a certificate signed by itself. */
#pragma once

#include "net/tls/tls.h"

#include <stdbool.h>

/* ASKS_CLIENTS: clients must have a certificate of that authority. End it with tls_free. */
struct tls *own_tls(bool asks_clients);
