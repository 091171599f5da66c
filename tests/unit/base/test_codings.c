/* base64 and hexadecimal numbers. */
#include "base/base64.h"
#include "base/hex.h"
#include "test.h"

static const struct {
    struct span text, bytes;
    bool strict, lenient;
} base64_rows[] = {
    {SPAN(""), SPAN(""), true, true},
    {SPAN("YQ=="), SPAN("a"), true, true},
    {SPAN("YWI="), SPAN("ab"), true, true},
    {SPAN("AP+/"), SPAN("\0\xff\xbf"), true, true},
    {SPAN("YWJjZGU="), SPAN("abcde"), true, true},
    {SPAN("YW\r\nI=\n"), SPAN("ab"), false, true},
    {SPAN("YR=="), SPAN("a"), false, true}, /* bits that no byte has */
    {SPAN("YWJ="), SPAN("ab"), false, true},
    {SPAN("YQ="), SPAN(""), false, false},
    {SPAN("YQ"), SPAN(""), false, false},
    {SPAN("Y==="), SPAN(""), false, false},
    {SPAN("===="), SPAN(""), false, false},
    {SPAN("YQ==YQ=="), SPAN(""), false, false},
    {SPAN("YQ==="), SPAN(""), false, false},
    {SPAN("YQ=a"), SPAN(""), false, false},
    {SPAN("YW I"), SPAN(""), false, false},
    {SPAN("YW-_"), SPAN(""), false, false},
};

TEST(base64, .times = CP_COUNT(base64_rows))
{
    for (int lenient = 0; lenient < 2; lenient++) {
        struct buf b = {0};
        bool good = lenient ? base64_rows[_i].lenient : base64_rows[_i].strict;

        ck_assert_msg(base64_decode(&b, base64_rows[_i].text,
                                    lenient ? BASE64_LENIENT : BASE64_STRICT) == good,
                      "%s", base64_rows[_i].text.ptr);
        if (good)
            ck_assert_span_eq(buf_as_span(&b), base64_rows[_i].bytes, base64_rows[_i].text.ptr);
        buf_clear(&b);
        base64_encode(&b, base64_rows[_i].bytes);
        if (base64_rows[_i].strict)
            ck_assert_span_eq(buf_as_span(&b), base64_rows[_i].text, "encoded");
        buf_fini(&b);
    }
}

TEST(base64_takes_its_digits_and_no_other_byte)
{
    const struct span digits =
        SPAN("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");

    for (int i = 0; i < 4 * 256; i++) {
        char text[] = "AAAAAAAA";
        const char c = (char)(i / 4);
        SCOPED(buf) bytes = {0}, again = {0};

        text[i % 4] = c;

        bool is_valid = base64_decode(&bytes, span_make(text, 8), BASE64_STRICT);

        ck_assert_int_eq(is_valid, span_contains(digits, span_make(&c, 1)));
        base64_encode(&again, buf_as_span(&bytes));
        ck_assert(!is_valid || span_eq(buf_as_span(&again), span_make(text, 8)));
    }
}

static const struct {
    const char *text;
    bool fixed, whole; /* taken by hex_fixed with 4 digits; by hex_u64 */
    uint64_t want;
} hex_rows[] = {
    {"0000", true, true, 0},     {"12af", true, true, 0x12af},   {"12AF", false, true, 0x12af},
    {"12a", false, true, 0x12a}, {"", false, false, 0},          {"12g0", false, false, 0},
    {"-001", false, false, 0},   {"0x12", false, false, 0},      {"`abc", false, false, 0},
    {"@ABC", false, false, 0},   {"12af-", true, false, 0x12af},
};

TEST(hex, .times = CP_COUNT(hex_rows))
{
    uint64_t got = 4711;

    ck_assert_msg(hex_fixed(hex_rows[_i].text, 4, &got) == hex_rows[_i].fixed, "%s",
                  hex_rows[_i].text);
    ck_assert_uint_eq(got, hex_rows[_i].fixed ? hex_rows[_i].want : 4711);
    got = 4711;
    ck_assert_msg(hex_u64(span_of(hex_rows[_i].text), &got) == hex_rows[_i].whole, "%s",
                  hex_rows[_i].text);
    ck_assert_uint_eq(got, hex_rows[_i].whole ? hex_rows[_i].want : 4711);
}

TEST(hex_of_64_bits)
{
    uint64_t got;

    ck_assert(hex_u64(SPAN("00ffffffffffffffff"), &got) && got == UINT64_MAX);
    ck_assert(!hex_u64(SPAN("10000000000000000"), &got));
}
