/* Go's %q, integers and durations. */
#include "base/check.h"
#include "base/duration.h"
#include "base/text_quote.h"
#include "client/session/opts.h"
#include "etcd_voice.h"
#include "test.h"

TEST_DEFAULTS(.setup = use_etcd_voice, .teardown = use_plain_voice);

static const struct {
    struct span bytes;
    const char *quoted;
} quotes[] = {
    {{"a b", 3}, "\"a b\""},
    {{"\"\\\n\t\r", 5}, "\"\\\"\\\\\\n\\t\\r\""},
    {{"\1\x7f\0", 3}, "\"\\x01\\x7f\\x00\""},
    {{"\a\v", 2}, "\"\\a\\v\""},
    {{"\xc3\xbc\xe2\x82\xac", 5}, "\"\xc3\xbc\xe2\x82\xac\""},
    {{"\xff\xc3", 2}, "\"\\xff\\xc3\""},
    {{"\xe2\x80\xa8", 3}, "\"\\u2028\""},
    {{"\xed\xa0\x80", 3}, "\"\\xed\\xa0\\x80\""},
};

TEST(quote, .times = CP_COUNT(quotes))
{
    struct buf out = {0};

    text_quote(&out, quotes[_i].bytes);
    ck_assert_str_eq(buf_cstr(&out), quotes[_i].quoted);
    buf_fini(&out);
}

static const struct {
    const char *text;
    const char *why; /* NULL: it is a number */
    int64_t value;
} numbers[] = {
    {"0", NULL, 0},
    {"-1", NULL, -1},
    {"+30", NULL, 30},
    {"0x1F", NULL, 31},
    {"-0b11", NULL, -3},
    {"017", NULL, 15},
    {"0o17", NULL, 15},
    {"9223372036854775807", NULL, INT64_MAX},
    {"-9223372036854775808", NULL, INT64_MIN},
    {"9223372036854775808", "value out of range", 0},
    {"99999999999999999999999", "value out of range", 0},
    {"", "parse error", 0},
    {"-", "parse error", 0},
    {"0x", "parse error", 0},
    {"0o", "parse error", 0},
    {"0b2", "parse error", 0},
    {" 1", "parse error", 0},
    {"08", "parse error", 0},
    {"1 ", "parse error", 0},
    {"--1", "parse error", 0},
};

TEST(integers, .times = CP_COUNT(numbers))
{
    static const struct opt_def def = {.name = "n", .kind = OPT_INT};
    struct opts o = {.defs = &def, .count = 1};
    struct buf why = {0};
    int rc = opts_set(&o, &def, numbers[_i].text, &why);

    ck_assert_msg((rc == 0) == (numbers[_i].why == NULL), "%s", numbers[_i].text);
    ck_assert(rc == 0 || strstr(buf_cstr(&why), numbers[_i].why) != NULL);
    ck_assert_int_eq(opts_int(&o, "n"), numbers[_i].value);
    buf_fini(&why);
}

static const struct {
    const char *text;
    bool good;
    int64_t ns;
} durations[] = {
    {"0", true, 0},
    {"-0", true, 0},
    {"300ms", true, 300000000},
    {"2s", true, 2000000000},
    {"1m", true, 60000000000},
    {"1h30m", true, 5400000000000},
    {"1.5s", true, 1500000000},
    {".5s", true, 500000000},
    {"-2s", true, -2000000000},
    {"1ns", true, 1},
    {"4us", true, 4000},
    {"4\xc2\xb5s", true, 4000},
    {"3", false, 0},
    {"", false, 0},
    {"s", false, 0},
    {"1d", false, 0},
    {"1s2", false, 0},
    {".s", false, 0},
    {"soon", false, 0},
    {"99999999999h", false, 0},
};

TEST(spans_of_time, .times = CP_COUNT(durations))
{
    int64_t ns = 0;

    ck_assert_msg(duration_read_go(durations[_i].text, &ns) == durations[_i].good, "%s",
                  durations[_i].text);
    ck_assert_int_eq(ns, durations[_i].ns);
}
