/* members: the members API as a client sees it. A member is the JSON object of the answer. */
#pragma once

#include "base/check.h"
#include "client/httpc/fail.h"

#include <jansson.h>

struct client;
struct time_limit;

/* METHOD on /v2/members[/NAME], with PEER_URLS (a JSON array as text) or NULL. 0, or an error with
 * F set. *ROOT (or ROOT NULL) gets the answer of GET and POST: json_decref in every case. */
int members_ask(struct client *c, const struct time_limit *limit, const char *method,
                const char *name, const char *peer_urls, json_t **root,
                struct fail *f) CP_MUST_CHECK;
/* All of them, as an array; else as members_ask. */
int members_list(struct client *c, const struct time_limit *limit, json_t **members,
                 struct fail *f) CP_MUST_CHECK;
/* The same for a command that shows or changes the members, whose list no cache may supply. */
int members_list_fresh(struct client *c, json_t **members, struct fail *f) CP_MUST_CHECK;
/* The same, but a member that has a leader catches up first. */
int members_list_latest(struct client *c, json_t **members, struct fail *f) CP_MUST_CHECK;

/* "" when absent. */
const char *member_text(const json_t *member, const char *name);
/* Returns the member's first peer URL that other machines can reach, or else its first one. */
const char *member_best_peer_url(const json_t *member);
/* Appends the URLs of a list (peerURLs, clientURLs). */
void member_add_urls(struct buf *out, const json_t *member, const char *name,
                     const char *separator);
