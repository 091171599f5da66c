/* Calls for which libcurl itself fails. */
#include "net/call/call.h"
#include "rig.h"

#include <sys/resource.h>

TEST(a_call_that_libcurl_refuses_ends_with_an_error)
{
    struct call_multi multi;
    const struct peer_trust trust = {0};
    struct call dropped, kept;
    struct err e;

    ck_assert_int_eq(call_multi_init(&multi, &e), 0);
    call_init(&dropped, &trust, "http://127.0.0.1:1", "/version", 0);
    call_init(&kept, &trust, "http://127.0.0.1:1", "/version", 0);
    CURLM *handle = multi.curl;
    multi.curl = NULL; /* every version refuses a bad handle */
    call_start(&dropped, &multi);
    call_start(&kept, &multi);
    multi.curl = handle;
    call_fini(&dropped);
    ck_assert_ptr_eq(call_next_ended(&multi), &kept);
    ck_assert_int_eq(kept.result, CURLE_FAILED_INIT);
    ck_assert_ptr_null(call_next_ended(&multi));
    call_fini(&kept);
    call_multi_fini(&multi);
}

/* libcurl before 8.20 does without descriptors of its own. */
TEST(a_lack_of_descriptors_is_named)
{
    struct call_multi multi;
    struct rlimit limit;
    struct err e;

    ck_assert_int_eq(call_check_trust(&(struct peer_trust){0}, &e), 0); /* starts the library */
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);

    int rc = call_multi_init(&multi, &e);

    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_msg(rc == 0 || strstr(e.text, "many open files") != NULL, "%s", e.text);
    call_multi_fini(&multi);
}
