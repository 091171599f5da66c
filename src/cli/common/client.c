/* client: see client.h. */
#include "base/text_quote.h"
#include "cli/common/client.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/url.h"
#include "base/proto/v2.h"
#include "cli/common/members.h"
#include "cli/common/password.h"
#include "cli/common/reply.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define REDIRECTS_MAX 10
#define SYNC_EACH_S   30
#define PAUSES_MAX    30  /* of one request */
#define PAUSE_MAX_S   60  /* a longer Retry-After is taken as a refusal */
#define SPREAD_MS     250 /* so that a fleet does not come back all at once */
#define UNCERTAIN     "; the change may have been made: look before you repeat it"

void client_start_clock(struct client *c, int64_t timeout_ns)
{
    c->has_deadline = true;
    c->deadline_ns = clock_mono_ns(&clock_system) + (timeout_ns > 0 ? (uint64_t)timeout_ns : 0);
}

void client_stop_clock(struct client *c)
{
    c->has_deadline = false;
}

static uint64_t deadline_ns(const struct client *c)
{
    return num_min(c->has_deadline ? c->deadline_ns : UINT64_MAX,
                   c->limit_ns > 0 ? c->limit_ns : UINT64_MAX);
}

void client_limit_time(struct client *c, int64_t timeout_ns)
{
    uint64_t end_ns = clock_mono_ns(&clock_system) + (timeout_ns > 0 ? (uint64_t)timeout_ns : 0);

    c->limit_ns = c->limit_ns > 0 ? num_min(c->limit_ns, end_ns) : end_ns;
}

bool client_has_time(const struct client *c)
{
    return clock_mono_ns(&clock_system) < deadline_ns(c);
}

bool client_reload_password(struct client *c)
{
    struct buf why = {0};
    struct stat file;

    /* A pipe can be read only once. */
    if (c->password_file == NULL || stat(c->password_file, &file) != 0 || !S_ISREG(file.st_mode))
        return false;

    char *password = password_read(c->password_file, &why);

    buf_fini(&why);
    if (password == NULL)
        return false;

    bool has_changed = strcmp(password, c->password) != 0;

    mem_free(c->password);
    c->password = password;
    return has_changed;
}

void client_fini(struct client *c)
{
    endpoints_fini(&c->given);
    buf_fini(&c->lacks);
    endpoints_fini(&c->endpoints);
    http_free(c->http);
    mem_free(c->user);
    mem_free(c->password);
    *c = (struct client){0};
}

static void add_url(struct buf *url, const struct endpoint *to, const struct client_request *r)
{
    struct buf path = {0}, clean = {0};

    buf_printf(&path, "%s", to->path);
    buf_span(&path, r->path);
    (void)url_clean_path(&clean, buf_as_span(&path));
    if (!r->keep_slash && clean.len > 1 && clean.ptr[clean.len - 1] == '/')
        clean.len--;
    buf_printf(url, "%s", to->root);
    url_escape_path(url, buf_as_span(&clean));
    if (r->query != NULL && r->query[0] != '\0')
        buf_printf(url, "?%s", r->query);
    buf_fini(&path);
    buf_fini(&clean);
}

/* Fills in what CALL takes from the request, and prints it with --debug. */
static void describe(const struct client *c, const struct endpoint *to, const char *url,
                     const struct client_request *r, struct http_call *call)
{
    struct buf line = {0};

    call->method = r->method;
    call->url = url;
    call->endpoint = to->text;
    call->body = r->body;
    call->body_bytes = r->body_bytes;
    call->content_type = r->content_type;
    call->lines = r->lines;
    call->header = r->header;
    call->user = c->user;
    call->password = c->password;
    if (!c->debug)
        return;
    buf_printf(&line, "cURL Command: curl -X %s %s", r->method, url);
    if (r->body != NULL) {
        buf_lit(&line, " -d ");
        text_quote(&line, span_make(r->body, r->body_bytes));
    }
    fprintf(stderr, "%s\n", buf_cstr(&line));
    buf_fini(&line);
}

void client_begin(const struct client *c, const struct endpoint *to, const struct client_request *r,
                  struct http_many *many, struct http_exchange *x)
{
    buf_clear(&x->url);
    add_url(&x->url, to, r);
    describe(c, to, buf_cstr(&x->url), r, &x->call);
    http_many_begin(many, x);
}

void client_show_endpoints(const struct client *c)
{
    struct buf list = {0};

    if (!c->debug)
        return;
    endpoints_join(&c->endpoints, ", ", &list);
    fprintf(stderr, "Cluster-Endpoints: %s\n", buf_cstr(&list));
    buf_fini(&list);
}

/* The scheme of a URL if it is none we speak, as a message; libcurl would try some of them. */
static int refuse_scheme(const char *url, struct fail *f)
{
    const char *end = strstr(url, "://") != NULL ? strstr(url, "://") : strchr(url, ':');
    struct span scheme = span_make(url, end != NULL ? (size_t)(end - url) : 0);

    if (!span_eq_nocase(scheme, "http") && !span_eq_nocase(scheme, "https"))
        buf_printf(&f->text, "unsupported protocol scheme \"%.*s\"", (int)scheme.len, url);
    else if (strncmp(url + scheme.len, "://", 3) != 0 || strcspn(url + scheme.len + 3, "/") == 0)
        buf_lit(&f->text, "http: no Host in request URL");
    else
        return 0;
    return ERR_NET;
}

static bool is_change(const struct client_request *r)
{
    return strcmp(r->method, "GET") != 0;
}

static int one_exchange(struct client *c, const struct endpoint *to, const char *url,
                        const struct client_request *r, struct http_reply *out, struct fail *f)
{
    uint64_t timeout_ns = c->header_timeout_ns > 0 ? (uint64_t)c->header_timeout_ns : 0;
    bool may_wait = (r->wait || c->is_patient) && !r->prompt;
    struct http_call call = {
        .changes = is_change(r),
        .keeps_connection = c->is_lasting,
        .deadline_ns = deadline_ns(c) < UINT64_MAX ? deadline_ns(c) : 0,
        .patience_ns = c->is_patient || !c->has_deadline ? timeout_ns : 0,
        .idles = r->wait,
    };

    describe(c, to, url, r, &call);
    if (!may_wait)
        call.header_deadline_ns = http_deadline_ns(c->header_timeout_ns);

    int rc = refuse_scheme(url, f);

    return rc != 0 ? rc : http_do(c->http, &call, out, f);
}

/* One endpoint, and wherever it points. */
static int follow(struct client *c, const struct endpoint *to, const struct client_request *r,
                  struct http_reply *out, struct fail *f)
{
    struct buf url = {0};
    int rc = 0;

    add_url(&url, to, r);
    for (int hops = 0;; hops++) {
        if (hops > REDIRECTS_MAX) {
            buf_lit(&f->text, "client: too many redirects");
            rc = ERR_NET;
            break;
        }
        rc = one_exchange(c, to, buf_cstr(&url), r, out, f);
        if (rc != 0 || out->status / 100 != 3)
            break;
        if (out->location.len == 0) {
            buf_lit(&f->text, "location header not set");
            rc = ERR_NET;
            break;
        }
        buf_clear(&url);
        buf_span(&url, buf_as_span(&out->location));
    }
    buf_fini(&url);
    return rc;
}

static const char *status_words(int status)
{
    static const char *const words[] = {[1] = "Not Implemented",
                                        [2] = "Bad Gateway",
                                        [4] = "Gateway Timeout",
                                        [5] = "HTTP Version Not Supported",
                                        [7] = "Insufficient Storage"};
    size_t i = (size_t)status - 500;

    return i < CP_COUNT(words) && words[i] != NULL ? words[i] : "";
}

/* What an error of the server means for a change: sent, or refused for certain, perhaps by all
 * members alike. */
static void judge_refusal(int status, struct span reason, struct fail *f)
{
    static const struct {
        const char *begin;
        bool by_all;
        enum fail_cause cause;
    } refusals[] = {
        {"etcdserver: the log has no room", false, FAIL_OTHER},
        {REPLY_TOO_MANY, false, FAIL_BUSY},
        {"re-configuration failed", true, FAIL_OTHER},
        {"unhealthy cluster", true, FAIL_OTHER},
    };

    f->sent = status != 501 && status != 503 && status != 505;
    for (size_t i = 0; i < CP_COUNT(refusals); i++) {
        if (span_starts(reason, span_of(refusals[i].begin))) {
            f->sent = false;
            f->final = refusals[i].by_all;
            f->cause = refusals[i].cause;
        }
    }
}

/* The member is well, and the others would say the same. */
static bool is_refusal_of_all(const struct http_reply *reply)
{
    uint64_t code = reply->status == 503 || reply->status == 507 ? reply_code(reply) : 0;

    return code == V2_NOT_SUPPORTED || code == V2_NO_MEMORY;
}

/* Returns the pause that Retry-After asks for, or 0 for no second try. A lasting client pauses only
 * if its sign-in was postponed: it handles other refusals itself, as by reading when it may not
 * watch. */
static uint64_t asked_pause_ms(const struct client *c, const struct http_reply *reply)
{
    uint64_t pause_s;

    if ((reply->status != 429 && reply->status != 503) || is_refusal_of_all(reply) ||
        !num_u64(buf_as_span(&reply->retry_after), &pause_s) || pause_s > PAUSE_MAX_S ||
        (c->is_lasting && reply_code(reply) != V2_UNAUTHORIZED))
        return 0;
    return pause_s * 1000 + 1 + rand_u64() % SPREAD_MS;
}

static int refuse_server_error(const struct endpoint *to, const struct http_reply *reply,
                               struct fail *f)
{
    struct buf reason = {0};

    if (reply->status / 100 != 5 || is_refusal_of_all(reply))
        return 0;
    reply_reason(reply, &reason);
    buf_printf(&f->text, "client: etcd member %s ", to->text);
    if (reason.len > 0)
        buf_printf(&f->text, "answers: %s", buf_cstr(&reason));
    else if (reply->status == 500 || reply->status == 503)
        buf_lit(&f->text, "has no leader");
    else
        buf_printf(&f->text, "returns server error [%s]", status_words(reply->status));
    judge_refusal(reply->status, buf_as_span(&reason), f);
    buf_fini(&reason);
    return ERR_NET;
}

/* Whether the server had taken the waiting request when the connection broke. */
static bool is_begun(const struct client_request *r, const struct http_reply *reply, struct fail *f)
{
    f->begun = r->wait && reply->status == 200 && reply->etcd_index.len > 0 &&
               num_u64(buf_as_span(&reply->etcd_index), &f->index);
    return f->begun;
}

/* A header such as `299 copse "words"`. */
static void show_warning(const struct buf *header)
{
    const char *from = header->len > 0 ? memchr(header->ptr, '"', header->len) : NULL;
    const char *to = from != NULL ? memrchr(header->ptr, '"', header->len) : NULL;

    if (to > from)
        fprintf(stderr, "Warning: %.*s\n", (int)(to - from - 1), from + 1);
}

/* The key is in the URL, and so is a value that is compared. */
static int refuse_long_url(const struct http_reply *reply, struct fail *f)
{
    if (reply->status != 414 && reply->status != 431)
        return 0;
    buf_lit(&f->text, "client: ");
    reply_reason(reply, &f->text);
    if (f->text.len == strlen("client: "))
        buf_printf(
            &f->text,
            "the URL is too long for the server (status %d): take a shorter key, and compare "
            "indexes instead of long values",
            reply->status);
    return ERR_NET;
}

/* A page of a proxy in front of the server. Callers take 404 for a route that is missing. */
static int refuse_page(const struct http_reply *reply, struct fail *f)
{
    if (reply->status / 100 != 4 || reply->status == 404 ||
        !span_starts(buf_as_span(&reply->body), SPAN("<")))
        return 0;
    buf_printf(&f->text, "client: a proxy or web server refused the request with status %d%s",
               reply->status,
               reply->status == 413 ? ": it is too large. In nginx, raise client_max_body_size"
                                    : "");
    f->final = true;
    return ERR_NET;
}

static void add_failure(const struct client *c, const struct endpoint *to, struct fail *one,
                        size_t number, struct fail *all)
{
    const char *cause = buf_cstr(&one->text), *slashes = strstr(to->root, "//");

    buf_printf(&all->text, "; error #%zu: %s", number, cause);
    all->connection = all->connection && one->connection;
    if (!fail_is_unanswered(one) && all->cause != FAIL_BUSY)
        all->cause = one->cause;
    if (c->is_etcdctl) { /* quirk: each cause is printed twice */
        buf_char(&all->text, '\n');
        buf_printf(&all->detail, "error #%zu: %s\n", number, cause);
        return;
    }
    if (slashes != NULL && strstr(cause, slashes + 2) == NULL)
        buf_printf(&all->text, " (%s)", to->text);
    buf_clear(&all->detail);
    buf_printf(&all->detail, "%s",
               fail_is_unanswered(all)
                   ? "Is the server running? Start one with `copse serve`, or name yours with "
                     "--endpoints or COPSE_ENDPOINTS."
                   : "Check --endpoints or COPSE_ENDPOINTS, and see what `copse status` says.");
}

void client_turn(struct client *c)
{
    if (c->endpoints.count > 0)
        c->pinned = (c->pinned + 1) % c->endpoints.count;
}

/* A request that was refused has had no effect, so it can be repeated with a new password. */
static int ask_endpoint(struct client *c, const struct endpoint *to, const struct client_request *r,
                        struct http_reply *out, struct fail *f)
{
    int rc = follow(c, to, r, out, f);

    if (rc == 0 && (out->status == 401 || out->status == 429) && client_reload_password(c))
        rc = follow(c, to, r, out, f);
    return rc != 0 ? rc : refuse_server_error(to, out, f);
}

void client_name_refused_user(const struct client *c, const struct http_reply *reply,
                              struct fail *f)
{
    if (c->user != NULL && (reply->status == 401 || reply->status == 429) && reply->lacks.len == 0)
        buf_printf(&f->lack, ": check the password of the user %s", c->user);
}

static int take_response(struct client *c, const struct http_reply *reply, struct fail *f)
{
    c->last_status = reply->status;
    buf_clear(&c->lacks);
    buf_span(&c->lacks, buf_as_span(&reply->lacks));
    show_warning(&reply->warning);
    client_name_refused_user(c, reply, f);

    int rc = refuse_long_url(reply, f);

    return rc != 0 ? rc : refuse_page(reply, f);
}

/* Whether a new connection to the same endpoint is worth trying. A short command has made its
 * connection a moment ago, so there it is the member that is silent. */
static bool deserves_new_connection(const struct client *c, const struct client_request *r,
                                    const struct fail *f)
{
    return f->stale && !is_change(r) && (c->is_lasting || c->is_patient || r->wait);
}

/* Sets `pause_ms` if a server wants the request again after that time. */
static int ask_in_turn(struct client *c, const struct client_request *r, struct http_reply *out,
                       uint64_t *pause_ms, struct fail *f)
{
    struct fail all = {.connection = true, .cause = FAIL_SILENT};
    size_t count = c->endpoints.count, turns = count, failures = 0;

    buf_lit(&all.text, "client: etcd cluster is unavailable or misconfigured");
    c->last_status = 0;
    for (size_t i = 0; i < turns; i++) {
        size_t at = (c->pinned + i) % count;

        fail_clear(f);

        int rc = ask_endpoint(c, &c->endpoints.items[at], r, out, f);

        *pause_ms = num_max(rc == 0 ? 0 : *pause_ms, asked_pause_ms(c, out));
        if (rc == 0) {
            c->pinned = at;
            fail_fini(&all);
            return take_response(c, out, f);
        }
        if (i == 0 && deserves_new_connection(c, r, f)) {
            turns++; /* after the others */
            continue;
        }

        bool uncertain = is_change(r) && f->sent;

        if (uncertain)
            buf_lit(&f->text, UNCERTAIN);
        if (uncertain && c->is_lasting && fail_is_unanswered(f))
            c->pinned = (at + 1) % count;
        if (uncertain || f->final || (r->bare_failure && i + 1 == turns)) {
            fail_fini(&all);
            return ERR_NET;
        }
        add_failure(c, &c->endpoints.items[at], f, failures++, &all);
        if (is_begun(r, out, &all)) {
            c->pinned = (at + 1) % count;
            break;
        }
    }
    fail_fini(f);
    *f = all;
    return ERR_NET;
}

int client_do(struct client *c, const struct client_request *r, struct http_reply *out,
              struct fail *f)
{
    for (unsigned pauses = 0;; pauses++) {
        uint64_t pause_ms = 0;
        int rc = ask_in_turn(c, r, out, &pause_ms, f);
        bool can_repeat = !(is_change(r) && f->sent) && !f->final && !f->begun;

        if (pause_ms == 0 || !can_repeat || pauses == PAUSES_MAX ||
            clock_mono_ns(&clock_system) + pause_ms * NS_PER_MS >= deadline_ns(c))
            return rc;
        if (!http_pause(c->http, (int)pause_ms)) {
            fail_clear(f);
            buf_lit(&f->text, "context canceled");
            f->cause = FAIL_WOKEN;
            return ERR_NET;
        }
    }
}

static int list_client_urls(struct client *c, struct endpoints *found, struct fail *f)
{
    json_t *members = NULL, *m, *url;
    size_t i, k;
    int rc = members_list(c, &members, f);

    json_array_foreach(members, i, m)
    {
        json_array_foreach(json_object_get(m, "clientURLs"), k, url)
        {
            if (rc == 0)
                rc = endpoints_add(found, span_of(json_text(url)), &f->text);
        }
    }
    json_decref(members);
    return rc;
}

int client_sync(struct client *c, struct fail *f)
{
    struct endpoints found = {0};
    int rc = list_client_urls(c, &found, f);

    c->synced_ns = clock_mono_ns(&clock_system);
    /* A member that has just started may know none yet. */
    for (size_t i = 1; i < c->endpoints.count && rc == 0 && found.count == 0; i++) {
        client_turn(c);
        rc = list_client_urls(c, &found, f);
    }
    if (rc == 0 && found.count == 0) {
        buf_lit(&f->text, "client: no endpoints available");
        f->no_endpoints = true;
        rc = ERR_NET;
    }
    endpoints_shuffle(&found);
    if (rc == 0)
        rc = endpoints_add_missing(&found, &c->given, &f->text);
    if (rc == 0 && !endpoints_equal(&c->endpoints, &found)) {
        struct endpoints old = c->endpoints;

        c->endpoints = found;
        c->pinned = 0;
        found = old;
    }
    endpoints_fini(&found);
    return rc;
}

void client_follow_members(struct client *c, int64_t timeout_ns)
{
    const struct client before = *c;
    struct fail f = {0};

    if (clock_mono_ns(&clock_system) < c->synced_ns + SYNC_EACH_S * (uint64_t)NS_PER_S)
        return;
    client_start_clock(c, timeout_ns);
    if (client_sync(c, &f) != 0)
        client_turn(c);
    client_show_endpoints(c);
    c->has_deadline = before.has_deadline;
    c->deadline_ns = before.deadline_ns;
    fail_fini(&f);
}
