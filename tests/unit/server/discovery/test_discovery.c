/* The way of a member through a token: who founds the cluster, who comes too late, and who is
 * refused. */
#include "fake_service.h"

#include "server/discovery/claim.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ID  "a1"
#define OWN "m1=http://a:1"

static struct fake_service service;
static char dir[64], file[96];

static void setup(void)
{
    snprintf(dir, sizeof(dir), "/tmp/copse-discovery-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(file, sizeof(file), "%s/discovery", dir);
    fake_service_init(&service, "3");
}

static void teardown(void)
{
    (void)unlink(file);
    ck_assert_int_eq(rmdir(dir), 0);
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static struct err why;

/* The outcome, or the error's code. */
static int run(const char *members)
{
    struct discovery d = {.calls = &service.calls,
                          .token = SPAN("t"),
                          .id = SPAN(ID),
                          .value = SPAN(OWN),
                          .data_dir = dir};
    enum discovery_outcome outcome;
    struct buf got = {0};
    int rv = discovery_run(&d, &outcome, &got, &why);
    if (rv == 0)
        ck_assert_str_eq(buf_cstr(&got), members);
    buf_fini(&got);
    return rv == 0 ? (int)outcome : rv;
}

static void refused(const char *text)
{
    ck_assert_int_eq(run(""), ERR_USAGE);
    ck_assert_msg(strstr(why.text, text) != NULL, "%s", why.text);
}

static void claim(void)
{
    ck_assert_int_eq(claim_make(dir, SPAN("t"), SPAN(ID), &why), 0);
}

static void one_comes(struct fake_service *f)
{
    char id[8], value[32];
    snprintf(id, sizeof(id), "b%u", f->waits);
    snprintf(value, sizeof(value), "n%u=http://b:%u", f->waits, f->waits);
    fake_service_add(f, id, value);
}

TEST(waits_for_the_others)
{
    service.on_wait = one_comes;
    ck_assert_int_eq(run(OWN ",n1=http://b:1,n2=http://b:2"), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.puts, 1);
    ck_assert_uint_eq(service.waits, 2);
    ck_assert_uint_eq(service.told, 2);
    ck_assert_uint_eq(service.n_pauses, 0);
    ck_assert(claim_is(dir, SPAN("t"), SPAN(ID)));
}

TEST(comes_too_late)
{
    for (service.waits = 1; service.waits < 5; service.waits++)
        one_comes(&service);
    ck_assert_int_eq(run("n1=http://b:1,n2=http://b:2,n3=http://b:3"), DISCOVERY_FULL);
    ck_assert_uint_eq(service.puts, 0);
    ck_assert_int_ne(access(file, F_OK), 0);
}

/* All saw a free place at the same time. */
TEST(is_overtaken)
{
    claim();
    for (service.waits = 1; service.waits < 4; service.waits++)
        one_comes(&service);
    fake_service_add(&service, ID, OWN);
    ck_assert_int_eq(run("n1=http://b:1,n2=http://b:2,n3=http://b:3"), DISCOVERY_FULL);
}

TEST(goes_on_after_a_restart)
{
    claim();
    fake_service_add(&service, ID, OWN);
    service.on_wait = one_comes;
    ck_assert_int_eq(run(OWN ",n1=http://b:1,n2=http://b:2"), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.puts, 0);
}

TEST(an_answer_is_lost)
{
    service.lose_answer = true;
    service.on_wait = one_comes;
    ck_assert_int_eq(run(OWN ",n1=http://b:1,n2=http://b:2"), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.puts, 2);
}

static void own_goes(struct fake_service *f)
{
    if (f->waits == 1)
        fake_service_remove(f, ID);
    else
        one_comes(f);
}

TEST(its_entry_is_deleted)
{
    service.on_wait = own_goes;
    ck_assert_int_eq(run(OWN ",n2=http://b:2,n3=http://b:3"), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.puts, 2);
}

TEST(its_data_is_lost)
{
    fake_service_add(&service, ID, OWN);
    refused("member a1 is registered already, and not from /tmp/");
    claim();
    fake_service_remove(&service, ID);
    fake_service_add(&service, ID, "m2=http://a:1");
    refused("member a1 is registered already, and not from /tmp/");
}

/* Another one with the same URLs came between the look and the PUT. */
static int ask_late(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
                    struct err *e)
{
    if (rq->form.len > 0)
        fake_service_add(ctx, ID, OWN);
    struct fake_service honest;
    fake_service_init(&honest, "3");
    return honest.calls.ask(ctx, rq, out, e);
}

TEST(another_has_its_urls)
{
    service.calls.ask = ask_late;
    refused("member a1 is registered already, and not from /tmp/");
    ck_assert_int_ne(access(file, F_OK), 0);
}

/* Reads are allowed, writes are not. */
static int ask_guest(void *ctx, const struct discovery_request *rq, struct discovery_reply *out,
                     struct err *e)
{
    struct fake_service honest;
    fake_service_init(&honest, "3");
    if (rq->form.len > 0) {
        honest.status = 401;
        honest.unwell = 1;
    }
    (void)ctx;
    return honest.calls.ask(&honest, rq, out, e);
}

TEST(a_refused_entry_is_not_claimed)
{
    service.calls.ask = ask_guest;
    refused("copse role grant guest");
    ck_assert_int_ne(access(file, F_OK), 0);
}

static const struct {
    const char *size;
    int status;
    const char *error;
} bad_tokens[] = {
    {NULL, 0, "does not know the token t"},
    {"0", 0, "_config/size is not a number from 1 to 64"},
    {"65", 0, "_config/size is not a number from 1 to 64"},
    {"three", 0, "_config/size is not a number from 1 to 64"},
    {"3", 401, "copse role grant guest"},
    {"3", 307, "responded with HTTP status 307"},
};

TEST(bad_token, .times = CP_COUNT(bad_tokens))
{
    service.size = bad_tokens[_i].size;
    service.status = bad_tokens[_i].status;
    service.unwell = service.status != 0;
    refused(bad_tokens[_i].error);
}

TEST(two_have_one_name)
{
    fake_service_add(&service, "b1", "m1=http://b:1");
    service.on_wait = one_comes;
    refused("two members are named m1");
}

static const int statuses_away[] = {0, 429, 500};

TEST(service_is_away, .times = CP_COUNT(statuses_away))
{
    static const unsigned pauses[] = {1, 2, 4, 8, 16, 30, 30};
    service.unwell = CP_COUNT(pauses);
    service.status = statuses_away[_i];
    service.size = "1";
    ck_assert_int_eq(run(OWN), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.n_pauses, CP_COUNT(pauses));
    ck_assert_mem_eq(service.pauses, pauses, sizeof(pauses));
    ck_assert_uint_eq(service.told, CP_COUNT(pauses));
}

static void refuse_waits(struct fake_service *f)
{
    one_comes(f);
    f->status = 503;
    f->unwell = 1;
}

TEST(pauses_begin_again)
{
    service.on_wait = refuse_waits;
    ck_assert_int_eq(run(OWN ",n1=http://b:1,n2=http://b:2"), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.n_pauses, 2);
    ck_assert_uint_eq(service.pauses[1], 1);
}

/* Whoever stands between ends each watch at once. */
static int ask_without_waits(void *ctx, const struct discovery_request *rq,
                             struct discovery_reply *out, struct err *e)
{
    struct fake_service *f = ctx, honest;
    fake_service_init(&honest, "3");
    f->on_wait = NULL;
    if (strstr(rq->path, "wait=true") != NULL)
        one_comes(f);
    return honest.calls.ask(ctx, rq, out, e);
}

TEST(watches_that_end_at_once)
{
    service.calls.ask = ask_without_waits;
    ck_assert_int_eq(run(OWN ",n0=http://b:0,n1=http://b:1"), DISCOVERY_FOUND);
    ck_assert_uint_eq(service.n_pauses, 2);
}
