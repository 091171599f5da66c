/* The search for the word that was meant. */
#include "base/spelling.h"
#include "test.h"

static const char *nearest_to(struct span given)
{
    static const char *const known[] = {"get", "set", "timeout", "timeouts", "h"};
    struct spelling_search search = {.given = given};

    for (size_t i = 0; i < CP_COUNT(known); i++)
        spelling_consider(&search, known[i]);
    return search.nearest;
}

TEST(the_nearest_word_wins_and_then_the_first)
{
    ck_assert_str_eq(nearest_to(SPAN("timeoust")), "timeout");
    ck_assert_str_eq(nearest_to(SPAN("timeoutss")), "timeouts");
    ck_assert_str_eq(nearest_to(SPAN("net")), "get");
}

TEST(a_longer_word_may_have_more_mistakes)
{
    ck_assert_ptr_null(nearest_to(SPAN("x")));
    ck_assert_ptr_null(nearest_to(SPAN("gap")));
    ck_assert_str_eq(nearest_to(SPAN("tmeot")), "timeout");
}

TEST(a_very_long_word_is_near_to_none)
{
    char word[10 * SPELLING_BYTES];

    memset(word, 'x', sizeof(word));
    ck_assert_ptr_null(nearest_to(span_make(word, sizeof(word))));
}
