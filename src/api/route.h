/* route: what the handlers of api share: a request whose path is known, and their own names. */
#pragma once

#include "api/api.h"
#include "api/common/view.h"
#include "api/target.h"
#include "data/auth/grant.h"

struct api_call {
    struct api *api;
    const struct api_request *rq;
    struct view *view; /* the tree, for whoever judges or reads */
    struct span path;  /* decoded, clean: behind the pattern */
    struct span query;
};

typedef void api_handler(const struct api_call *call, struct api_result *out);

api_handler keys_handle;      /* keys.c */
api_handler leases_handle;    /* leases.c */
api_handler txn_handle;       /* txn.c */
api_handler watch_handle;     /* watch.c */
api_handler new_token_handle; /* new_token.c */
api_handler version_handle;   /* server.c */
api_handler vars_handle;      /* debug.c */
api_handler log_level_handle;
api_handler backup_handle; /* backup.c */
api_handler health_handle; /* health.c */
api_handler livez_handle;
api_handler readyz_handle;
api_handler metrics_handle; /* metrics.c */
api_handler members_handle; /* members.c */
api_handler machines_handle;
api_handler stats_self_handle; /* stats.c */
api_handler stats_store_handle;
api_handler stats_leader_handle;
api_handler auth_enable_handle; /* accounts.c */
api_handler auth_users_handle;
api_handler auth_roles_handle;
api_handler ui_handle; /* ui.c */

/* admit.c: whether the caller may; else OUT is what there is to do about it: a refusal, or a
 * password to be proven first. */
bool api_admit(const struct api_call *call, const struct grant_ask *ask, struct api_result *out);
/* The same for a watch: sets RIGHT. */
bool api_admit_watch(const struct api_call *call, const struct grant_ask *ask, struct right *right,
                     struct api_result *out);

/* txn.c: the answer to a transaction that was done. */
void txn_render(struct buf *b, const struct proposal *done);
/* keys.c: true, with the reply, when the path is no key that could be stored. */
bool keys_refuse_too_deep(const struct api_call *call, struct api_result *out);

/* How a write to a key is answered: struct proposal.shape. */
enum { SHAPE_ETAG = 1u << 0, SHAPE_NO_BODY = 1u << 1, SHAPE_SUM = 1u << 2 };

/* Methods of /v2/keys as v2 has them. PATCH is not among them: without incr it is refused. */
#define KEYS_ALLOW "HEAD,GET,PUT,POST,DELETE"

struct command;
/* reply.c: a write on its way; NULL, with the reply, when no member could read it from the log. */
struct proposal *api_propose(struct api_result *out, const struct command *c);
/* reply.c: a whole reply of static text. */
void api_fixed(struct api_reply *out, int status, enum api_type type, struct span text);
/* reply.c: true, with the reply, when a page of another site sends the request. */
bool api_refuse_foreign(const struct api_call *call, struct api_result *out);
/* 405; ALLOW is static. */
void api_not_allowed(struct api_reply *out, const char *allow);
/* An error outside of /v2/keys: {"message":"TEXT"}. */
void api_message(struct api_reply *out, int status, struct span text);

/* listing.c: takes the pin of VIEW and G, of which FIRST (taken) was rendered already; NULL, and
 * nothing taken, when no long pin is left. */
struct render_get;
struct api_listing *listing_new(struct view *view, struct render_get *g, struct buf *first);
/* listing.c: takes the dump and its pin. */
struct api_listing *listing_of_dump(struct store *s, const struct engine_dump *d);
