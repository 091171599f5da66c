/* Patterns count characters. tests/unit/deliver/files/test_patterns.c tests their other rules. */
#include "client/tree/path_pattern.h"

#include "base/json/jsonw.h"
#include "test.h"

static const struct {
    const char *pattern, *path;
    bool matches;
} rows[] = {
    {"ren?", "rené", true},     {"ren??", "rené", false},    {"*[äöü]*", "rené", false},
    {"*[äöü]*", "jörg", true},  {"*[!é]", "rené", false},    {"[!ä]", "ö", true},
    {"[ä-ü]", "ä", true},       {"[ä-ü]", "é", true},        {"[ä-ü]", "ü", true},
    {"[ä-ü]", "ã", false},      {"[ä-ü]", "ý", false},       {"[a-é]", "z", true},
    {"[ぁ-ん]?", "の🌳", true}, {"[ぁ-ん]?", "ノ🌳", false}, {"**/ö?/x", "a/é/öß/x", true},
    {"\\ö?", "öa", true},       {"ö?", "äa", false},         {"a?b", "a\xffz", false},
    {"a?z", "a\xffz", true},    {"[\xff]", "\xfe", false},   {"??", "\xe2\x82", true},
};

TEST(a_pattern_counts_characters, .times = CP_COUNT(rows))
{
    enum path_match match = path_pattern_match(span_of(rows[_i].pattern), span_of(rows[_i].path));

    ck_assert_msg((match != PATH_MATCH_NONE) == rows[_i].matches, "%s", rows[_i].pattern);
}

TEST(a_set_has_a_limit_of_different_characters, .times = 2)
{
    enum { CYRILLIC = 0x410 };
    SCOPED(buf) pattern = {0};
    struct err e;

    buf_char(&pattern, '[');
    for (uint32_t i = 0; i < PATH_PATTERN_MAX_WIDE + (uint32_t)_i; i++)
        jsonw_add_rune(&pattern, CYRILLIC + i);
    buf_lit(&pattern, "Ж]");

    const char *text = buf_cstr(&pattern);
    struct path_patterns patterns = {&text, 1};

    ck_assert_int_eq(path_patterns_check(patterns, "--match", &e), _i == 0 ? 0 : ERR_USAGE);
    if (_i == 0)
        ck_assert(path_patterns_match(patterns, SPAN("/ю")) &&
                  !path_patterns_match(patterns, SPAN("/я")));
}

TEST(a_set_spells_out_no_part_of_a_name)
{
    static const char *const wild[] = {
        "*",           "?*",       "**/*",   "[!.]*", "[^.]*",
        "*[a-z]",      "[!]]*",    "[]a]*",  "[!/]*", "[![:space:]]*",
        "[[=a=]b-z]*", "[a\\]b]*", "[ä-ü]*", "[[]*",  "*/[!_]*/?"};
    static const char *const narrow[] = {"tmp-*", "*.*",  "[ab]-[0-9]*", "*/x", "\\**",
                                         "?",     "[ab]", "[*]",         "[*",  "*[",
                                         "*[!]",  "*[\\", "[a]]*",       "é*",  "[[:digit:]]x*"};

    for (size_t i = 0; i < CP_COUNT(wild); i++)
        ck_assert_msg(path_pattern_is_only_wildcards(wild[i]), "%s", wild[i]);
    for (size_t i = 0; i < CP_COUNT(narrow); i++)
        ck_assert_msg(!path_pattern_is_only_wildcards(narrow[i]), "%s", narrow[i]);
}
