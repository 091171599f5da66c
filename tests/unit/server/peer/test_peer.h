#pragma once

#include "node.h"

/* Members 1 and 2, new for each test of a tcase_with_nodes. They listen, and are not open yet. */
extern struct node a, b;
TCase *tcase_with_nodes(const char *name);

TCase *tcase_streams(void);
TCase *tcase_bytes(void);
TCase *tcase_strangers(void);
TCase *tcase_snapshots(void);
TCase *tcase_pages(void);
TCase *tcase_tls(void);
TCase *tcase_sockets(void);
TCase *tcase_names(void);
TCase *tcase_calls(void);
