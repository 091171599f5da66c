/* key_commands: get, ls, and all that change a key or a directory. */
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/hash.h"
#include "base/json/gojson.h"
#include "base/num.h"
#include "base/proto/limits.h"
#include "base/proto/v2.h"
#include "cli/keys/commands.h"
#include "cli/keys/key_transaction.h"
#include "client/common/advice.h"
#include "client/common/key_request.h"
#include "client/common/print.h"
#include "client/common/when.h"
#include "client/tree/listed_names.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The longest wait of one member for a majority, unless --quorum is given. */
#define QUORUM_WAIT_S_MAX 3
/* `ls` holds back this much output, so that it can start again if its member fails. */
#define NAMES_HELD_BYTES ((size_t)1 << 20)
/* `get --wait` reads again after this time: a member that is cut off never sends the key. */
#define WATCH_ROUND_NS (5 * NS_PER_S)
/* After a failure, it pauses for one to two times this long. */
#define WAIT_PAUSE_MS 200

static bool does(const struct key_change *c, const char *action)
{
    return strcmp(c->action, action) == 0;
}

static enum exit_status fail_with_advice(const struct session *s, const struct fail *f)
{
    session_fail(f, EXIT_SERVER);
    advice_print(s, f->code);
    return EXIT_SERVER;
}

/* The value behind the key, or standard input to its end. */
static enum exit_status read_value(const struct opts *o, struct buf *value)
{
    if (o->args_count > 1) {
        buf_printf(value, "%s", o->args[1]);
        return EXIT_FINE;
    }

    int rc = file_read_fd(STDIN_FILENO, SIZE_MAX, value);

    if (rc != 0)
        return session_fail_text(strerror(-rc), EXIT_ARGUMENTS);

    /* An empty file is a value. An empty pipe is more likely a command that has failed. */
    struct stat input;

    if (value->len > 0 ||
        (fstat(STDIN_FILENO, &input) == 0 && S_ISREG(input.st_mode) && input.st_size == 0))
        return EXIT_FINE;
    return session_fail_text("value required", EXIT_ARGUMENTS);
}

/* quirk: nothing and 0 mean "do not compare"; a negative index goes out as 2^64 less (swap). */
static void add_conditions(const struct key_change *c, const struct opts *o, struct buf *query)
{
    bool removes = does(c, "delete");
    int64_t index = opts_int(o, removes ? "with-index" : "swap-with-index");
    const char *value = opts_text(o, removes ? "with-value" : "swap-with-value");

    if (c->is_dir || opts_flag(o, "dir"))
        pair_bool(query, "dir", true);
    if (does(c, "update") || (does(c, "create") && !opts_flag(o, "in-order")))
        pair_bool(query, "prevExist", does(c, "update"));
    if (index != 0)
        pair_number(query, "prevIndex", (uint64_t)index);
    if (value[0] != '\0')
        pair_text(query, "prevValue", span_of(value));
    if (opts_flag(o, "recursive"))
        pair_bool(query, "recursive", true);
}

/* Sends the change as a request of the key API. */
static int change_key(struct session *s, const struct opts *o, const struct key_change *c,
                      const char *key, struct span value, struct event_reply *out, struct fail *f)
{
    bool removes = does(c, "delete"), in_order = opts_flag(o, "in-order");
    struct key_request r = {
        .method = removes    ? "DELETE"
                  : in_order ? "POST"
                             : "PUT",
        .key = key,
        .has_form = !removes,
        .bare_failure = removes || (does(c, "create") && !in_order),
    };

    add_conditions(c, o, &r.query);
    if (opts_int(o, "ttl") > 0)
        pair_number(&r.form, "ttl", (uint64_t)opts_int(o, "ttl"));
    if (opts_flag(o, "refresh"))
        pair_bool(&r.form, "refresh", true);
    else if (c->has_value)
        pair_value(&r.form, value);

    int rc = key_request_send(s, &r, out, NULL, f);

    key_request_fini(&r);
    return rc;
}

static enum exit_status send_change(struct session *s, const struct opts *o,
                                    const struct key_change *c, const char *key, struct span value,
                                    struct event_reply *out)
{
    struct fail f = {0};
    bool is_transaction = key_transaction_is_needed(o);
    int rc = is_transaction ? key_transaction_send(s, o, c, key, value, out, &f)
                            : change_key(s, o, c, key, value, out, &f);
    enum exit_status status = EXIT_FINE;

    if (f.code == V2_NOT_FILE && does(c, "set") && c->is_dir && opts_int(o, "ttl") > 0 &&
        !session_is_etcdctl(s))
        status = send_change(s, o, &(struct key_change){"update", .is_dir = true}, key, value, out);
    else if (rc != 0)
        status = is_transaction && rc == ERR_USAGE ? session_fail(&f, EXIT_ARGUMENTS)
                                                   : fail_with_advice(s, &f);
    fail_fini(&f);
    return status;
}

static void warn_of_empty_condition(const struct key_change *c, const struct opts *o)
{
    bool removes = does(c, "delete");
    const char *value = removes ? "with-value" : "swap-with-value";
    const char *index = removes ? "with-index" : "swap-with-index";

    if (opts_get(o, value)->set && opts_text(o, value)[0] == '\0' && opts_int(o, index) == 0)
        fprintf(stderr,
                "Warning: an empty --%s compares nothing, so the key is %s whatever its value. "
                "To compare an empty value, use --%s%s.\n",
                value, removes ? "removed" : "set", index,
                removes ? "" : "; to write only a key that does not exist, use `copse mk`");
}

/* A word in the place of the value that was more likely meant otherwise. */
static void warn_of_value(const struct session *s, const struct opts *o)
{
    const char *value = o->args_count > 1 && o->dashes_at > 1 ? o->args[1] : "";
    struct stat input;

    if ((strcmp(value, "-") == 0 || strcmp(value, "--raw") == 0) &&
        fstat(STDIN_FILENO, &input) == 0 && (S_ISFIFO(input.st_mode) || S_ISREG(input.st_mode)))
        fprintf(stderr,
                "Warning: the value is the word \"%s\", not standard input. Leave the word out to "
                "store the input, or put `--` before it.\n",
                value);
    if (strcmp(value, "--refresh") == 0 && strcmp(s->command, "update") == 0 &&
        opts_int(o, "ttl") > 0)
        fprintf(stderr,
                "Warning: the value is the word \"--refresh\". Put the option before the key "
                "to renew the ttl, or `--` before the value.\n");
}

static const struct key_change *change_of_command(const struct session *s)
{
    const struct ctl_command *c = keys_commands;

    while (c->name != NULL && strcmp(c->name, s->command) != 0)
        c++;
    CP_ASSERT(c->variant != NULL);
    return c->variant;
}

enum exit_status key_change_run(struct session *s, const struct opts *o)
{
    const struct key_change *c = change_of_command(s);
    const char *key;
    struct buf value = {0};
    struct event_reply e;
    bool refreshes = opts_flag(o, "refresh");

    if (refreshes && (o->args_count > 1 || opts_int(o, "ttl") <= 0))
        return session_fail_text(
            "--refresh needs --ttl, and takes no value: update --refresh --ttl 60 KEY",
            EXIT_ARGUMENTS);
    if (!session_is_etcdctl(s)) {
        warn_of_empty_condition(c, o);
        warn_of_value(s, o);
    }

    enum exit_status status = key_begin(s, o, &key);

    if (status == EXIT_FINE && c->has_value && !refreshes)
        status = read_value(o, &value);
    if (status == EXIT_FINE)
        status = send_change(s, o, c, key, buf_as_span(&value), &e);
    buf_fini(&value);
    if (status != EXIT_FINE)
        return status;
    if (c->has_value || strcmp(s->output, "simple") != 0 ||
        (does(c, "delete") && !node_is_dir(e.node)))
        print_show_event(&e, s->output);
    event_reply_fini(&e);
    return EXIT_FINE;
}

enum exit_status incr_run(struct session *s, const struct opts *o)
{
    struct key_request r = {.method = "PATCH", .has_form = true};
    struct event_reply e = {0};
    struct fail f = {0};
    const char *by = o->args_count > 1 ? o->args[1] : "1";
    int64_t number;

    if (!num_i64(span_of(by), &number)) {
        fprintf(stderr, "Error:  not a whole number: %s\n", by);
        return EXIT_ARGUMENTS;
    }

    enum exit_status status = key_begin(s, o, &r.key);

    if (status != EXIT_FINE)
        return status;
    pair_text(&r.form, "incr", span_of(by));
    if (opts_int(o, "ttl") > 0)
        pair_number(&r.form, "ttl", (uint64_t)opts_int(o, "ttl"));
    if (key_request_send(s, &r, &e, NULL, &f) == 0)
        print_show_event(&e, s->output);
    else if (s->client.last_status == 405)
        status = session_fail_text(
            "the server does not support incr: a newer version of copse does", EXIT_SERVER);
    else
        status = fail_with_advice(s, &f);
    event_reply_fini(&e);
    key_request_fini(&r);
    fail_fini(&f);
    return status;
}

/* ---- get and ls ---- */

enum read_kind {
    READ_AS_ASKED, /* with a quorum if the options say so */
    READ_LATEST,   /* with a quorum, but a member that has none gives up soon */
};

static bool lists_names(const struct session *s)
{
    return strcmp(s->command, "ls") == 0 && strcmp(s->output, "simple") == 0;
}

/* AT may be empty. A server that waits gives up before the client does, as it can say why. */
static int send_read(struct session *s, const struct opts *o, const char *key, struct span at,
                     enum read_kind kind, struct http_reply *reply, struct fail *f)
{
    struct key_request r = {.method = "GET", .key = key, .is_past = at.len > 0};
    bool waits = opts_get(o, "min-index")->set;
    int64_t timeout_ns = s->client.header_timeout_ns;
    uint64_t patience_s = timeout_ns > 0 ? (uint64_t)((timeout_ns - 1) / NS_PER_S) : UINT64_MAX;

    if (waits)
        buf_printf(&r.query, "minIndex=%lld", (long long)opts_int(o, "min-index"));
    if (lists_names(s) && !opts_flag(o, "long") && !session_is_etcdctl(s))
        pair_bool(&r.query, "keys", true); /* etcd ignores it, and sends the values too */
    pair_bool(&r.query, "quorum",
              kind == READ_LATEST || opts_flag(o, "quorum") || opts_flag(o, "consistent"));
    if (opts_flag(o, "raw"))
        pair_bool(&r.query, "raw", true);
    pair_bool(&r.query, "recursive", opts_flag(o, "recursive"));
    pair_bool(&r.query, "sorted", opts_flag(o, "sort"));
    if (kind == READ_LATEST)
        pair_number(&r.query, "timeout", num_max(1, num_min(patience_s, QUORUM_WAIT_S_MAX)));
    else if (waits && patience_s <= LIMIT_READ_TIMEOUT_S)
        pair_number(&r.query, "timeout", patience_s);
    if (r.is_past)
        pair_text(&r.query, "at", at);

    int rc = key_request_exchange(s, &r, reply, f);

    key_request_fini(&r);
    return rc;
}

/* The default time limit starts again, but not one that the user has given. Returns whether there
 * is time left. */
static bool renew_time(struct session *s)
{
    if (!opts_get(s->global, "total-timeout")->set)
        session_start_clock(s);
    return client_has_time(&s->client);
}

/* Whether the read has got no response from any member, and there is time for another. */
static bool may_read_again(struct session *s, int rc)
{
    return rc != 0 && s->client.last_status == 0 && renew_time(s);
}

/* An old value with a warning is more useful during an outage than none. A timeout does not prove
 * that the majority is lost, so the quorum read is then tried once more. */
static int read_latest(struct session *s, const struct opts *o, const char *key,
                       struct http_reply *reply, struct fail *f)
{
    int rc = send_read(s, o, key, SPAN(""), READ_LATEST, reply, f);

    if (f->cause == FAIL_SILENT && may_read_again(s, rc))
        rc = send_read(s, o, key, SPAN(""), READ_LATEST, reply, f);
    if (!may_read_again(s, rc))
        return rc;

    const char *why = f->cause == FAIL_SILENT ? "the members were too slow to confirm this"
                                              : "no majority of the members has confirmed this";

    rc = send_read(s, o, key, SPAN(""), READ_AS_ASKED, reply, f);

    bool waits_on = s->client.limit_ns > 0 && reply->status != 200; /* get --wait reads again */

    if (rc == 0 && !waits_on)
        fprintf(stderr, "Warning: %s, so it may be out of date. See `%s status`.\n", why,
                s->program);
    return rc;
}

static bool says_how_fresh(const struct opts *o)
{
    return opts_get(o, "quorum")->set || opts_get(o, "consistent")->set ||
           opts_get(o, "min-index")->set || opts_get(o, "at")->set;
}

static int begin_read(struct session *s, const struct opts *o, const char *key, struct span at,
                      struct http_reply *reply, struct fail *f)
{
    if (session_is_etcdctl(s) || says_how_fresh(o))
        return send_read(s, o, key, at, READ_AS_ASKED, reply, f);
    return read_latest(s, o, key, reply, f);
}

/* The value as it is. A server that does not know raw sends JSON, and no tag. */
static int take_value(struct http_reply *reply, struct fail *f)
{
    int rc = reply_check(reply, f);

    if (rc != 0 || reply->etag.len > 0 || reply->at.len > 0)
        return rc;
    if (!span_starts(buf_as_span(&reply->body), SPAN("{")))
        return reply_invalid_json(f);
    buf_lit(&f->text, "the server does not support --raw: ask another member, or leave it out");
    return ERR_NET;
}

/* Prints TEXT from *PRINTED on, as far as standard output takes it without blocking. If a slow pipe
 * kept us from reading, the server would end the response. */
static void print_some(struct buf *text, size_t *printed)
{
    struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};

    while (*printed < text->len && poll(&out, 1, 0) > 0) {
        size_t bytes = num_min(text->len - *printed, PIPE_BUF);

        print_out(&(struct buf){.ptr = text->ptr + *printed, .len = bytes});
        *printed += bytes;
    }
    if (*printed == text->len)
        text->len = *printed = 0;
}

/* Prints the names, and a long list while it comes. The default time limit counts from the last
 * piece. Sets *MAY_REPEAT if the list broke off before anything was printed. */
static int take_names(struct session *s, const struct opts *o, struct http_reply *reply,
                      bool *may_repeat, struct fail *f)
{
    struct listed_names names = {
        .is_long = opts_flag(o, "long"), .slash = opts_flag(o, "p"), .colour = print_may_colour()};
    struct span piece = buf_as_span(&reply->body);
    struct buf text = {0};
    size_t printed = 0;
    bool is_held = true;
    int rc = reply_check(reply, f);

    if (rc == 0 && reply->stream == NULL && gojson_check(piece, &f->text))
        listed_names_take(&names, piece, &text);
    while (rc == 0 && reply->stream != NULL && !names.is_complete) {
        is_held = is_held && text.len <= NAMES_HELD_BYTES;
        if (!is_held)
            print_some(&text, &printed);
        if (renew_time(s)) {
            rc = http_read_line(reply, s->client.deadline_ns, &piece, f);
        } else {
            buf_lit(&f->text, "context deadline exceeded");
            rc = ERR_NET;
        }
        if (rc == 0)
            listed_names_take(&names, piece, &text);
        else
            buf_lit(&f->text, ": the list of names is incomplete");
    }
    if (rc == 0 && !names.is_complete)
        rc = reply_invalid_json(f);
    *may_repeat = rc != 0 && reply->stream != NULL && is_held;
    if (text.len > printed && !*may_repeat)
        print_out(&(struct buf){.ptr = text.ptr + printed, .len = text.len - printed});
    listed_names_fini(&names);
    buf_fini(&text);
    return rc;
}

static int list_names(struct session *s, const struct opts *o, const char *key, struct span at,
                      struct http_reply *reply, struct fail *f)
{
    for (size_t attempts = 1;; attempts++) {
        bool may_repeat = false;
        int rc = begin_read(s, o, key, at, reply, f);

        if (rc == 0)
            rc = take_names(s, o, reply, &may_repeat, f);
        if (!may_repeat || attempts >= s->client.endpoints.count || !renew_time(s))
            return rc;
        client_turn(&s->client);
    }
}

/* Fills OUT, or prints a raw value or names instead. */
static int try_read(struct session *s, const struct opts *o, const char *key, struct span at,
                    struct event_reply *out, struct fail *f)
{
    struct http_reply reply = {0};
    bool is_raw = opts_flag(o, "raw");

    http_read_in_pieces(s->client.http, lists_names(s));

    int rc = lists_names(s) ? list_names(s, o, key, at, &reply, f)
                            : begin_read(s, o, key, at, &reply, f);

    if (rc == 0 && !lists_names(s))
        rc = is_raw ? take_value(&reply, f) : reply_event(&reply, out, f);
    if (rc == 0 && is_raw)
        print_out(&reply.body);
    http_read_in_pieces(s->client.http, false);
    http_reply_fini(&reply);
    return rc;
}

/* As try_read, and prints the reason of a failure. */
static enum exit_status read_key(struct session *s, const struct opts *o, const char *key,
                                 struct event_reply *out)
{
    struct buf at = {0};

    if (when_option(o, "at", &at) != EXIT_FINE || when_check_index(s, o, "at", key) != EXIT_FINE) {
        buf_fini(&at);
        return EXIT_ARGUMENTS;
    }

    struct fail f = {0};
    int rc = try_read(s, o, key, buf_as_span(&at), out, &f);
    enum exit_status status = rc == 0 ? EXIT_FINE : fail_with_advice(s, &f);

    buf_fini(&at);
    fail_fini(&f);
    return status;
}

/* ---- get --wait ---- */

/* Waits one round for a change of KEY from *NEXT_INDEX on, and moves that on; to 0 if the server no
 * longer knows it. Returns true if the change has written a value. That is then taken as try_read
 * would, because the key may be gone before another read. */
static bool await_value(struct session *s, const struct opts *o, const char *key,
                        uint64_t *next_index, struct event_reply *out, struct fail *f)
{
    struct event_reply e = {0};
    bool is_raw = opts_flag(o, "raw");

    client_start_clock(&s->client, WATCH_ROUND_NS);
    if (key_request_wait(s, key, false, *next_index, &e, NULL, f) != 0) {
        if (f->code == V2_EVENT_INDEX_CLEARED)
            *next_index = 0;
        return false;
    }

    uint64_t index = node_number(e.node, "modifiedIndex");
    struct span value = node_text(e.node, "value");

    *next_index = index + 1;
    /* An event cannot carry all bytes. */
    if (node_is_dir(e.node) || event_reply_removes(&e) || (is_raw && node_is_binary(e.node))) {
        event_reply_fini(&e);
        return false;
    }
    if (is_raw)
        fwrite(value.ptr, 1, value.len, stdout);
    *out = (struct event_reply){.root = e.root,
                                .has_lost_bytes = e.has_lost_bytes,
                                .action = "get",
                                .node = e.node,
                                .index = num_max(e.index, index)};
    return true;
}

/* Returns true when it has done what try_read does. Returns false, with nothing printed, when the
 * time of the client is over, or a server has refused the read for good. */
static bool await_key(struct session *s, const struct opts *o, const char *key,
                      struct event_reply *out)
{
    struct client *c = &s->client;
    struct fail f = {0};
    uint64_t next_index = 0; /* stays during an outage, so that no write is missed */
    bool is_found = false, knows_members = false;

    while (!is_found && client_has_time(c)) {
        knows_members = knows_members || session_find_members(s, &f) == 0;
        session_start_clock(s);
        is_found = try_read(s, o, key, SPAN(""), out, &f) == 0;
        if (fail_is_missing(&f)) {
            next_index = next_index > 0 ? next_index : f.index + 1;
            is_found = await_value(s, o, key, &next_index, out, &f);
        } else if (c->last_status == 0 || c->last_status == 429) {
            knows_members = false;
        } else {
            break;
        }
        if (f.text.len > 0 && client_has_time(c))
            clock_sleep_ms(WAIT_PAUSE_MS + rand_u64() % WAIT_PAUSE_MS);
        client_stop_clock(c);
    }
    fail_fini(&f);
    return is_found;
}

/* As key_begin and read_key, but after waiting for the key. */
static enum exit_status read_key_waiting(struct session *s, const struct opts *o,
                                         struct event_reply *out)
{
    if (o->args_count == 0)
        return session_fail_text("key required", EXIT_ARGUMENTS);
    if (opts_get(o, "at")->set)
        return session_refuse("--at and --wait exclude each other");

    enum exit_status status = session_open_lasting(s);

    if (status != EXIT_FINE)
        return status;
    client_limit_time(&s->client, opts_int(o, "wait"));
    if (await_key(s, o, o->args[0], out))
        return EXIT_FINE;
    s->client.limit_ns = 0;
    status = session_open_with_fallback(s);
    session_start_clock(s);
    return status == EXIT_FINE ? read_key(s, o, o->args[0], out) : status;
}

/* ---- the commands ---- */

enum exit_status get_run(struct session *s, const struct opts *o)
{
    const char *key;
    struct event_reply e = {0};
    enum exit_status status;

    if (opts_int(o, "wait") > 0)
        status = read_key_waiting(s, o, &e);
    else if ((status = key_begin(s, o, &key)) == EXIT_FINE)
        status = read_key(s, o, key, &e);
    if (status != EXIT_FINE || opts_flag(o, "raw")) {
        event_reply_fini(&e);
        return status;
    }
    if (node_is_dir(e.node)) {
        struct span name = node_text(e.node, "key");

        fprintf(stderr, "%.*s: is a directory\n", (int)name.len, name.ptr);
        advice_print(s, V2_NOT_FILE);
        status = EXIT_ARGUMENTS;
    } else {
        print_show_event(&e, s->output);
        if (e.has_lost_bytes && !session_is_etcdctl(s))
            fprintf(stderr, "Warning: the value is not UTF-8, so some bytes were replaced. "
                            "`copse get --raw` prints them as they are.\n");
    }
    event_reply_fini(&e);
    return status;
}

enum exit_status ls_run(struct session *s, const struct opts *o)
{
    struct event_reply e = {0};
    enum exit_status status = session_open(s, true);

    if (status != EXIT_FINE)
        return status;
    session_start_clock(s);
    status = read_key(s, o, o->args_count > 0 ? o->args[0] : "/", &e);
    if (status == EXIT_FINE && !lists_names(s))
        print_show_event(&e, s->output);
    event_reply_fini(&e);
    return status;
}
