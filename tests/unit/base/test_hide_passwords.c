#include "base/hide_passwords.h"
#include "test.h"

/* The second text is NULL if nothing changes. */
static const char *const texts[][2] = {
    {"url=http://kim:sesame@host:1 status=0", "url=http://kim:(hidden)@host:1 status=0"},
    {"--join kim:sesame@host: wrong", "--join kim:(hidden)@host: wrong"},
    {"a=http://a:1,b=http://k:s/e@s=@b:1,c=https://:s@c",
     "a=http://a:1,b=http://k:(hidden)@b:1,c=https://:(hidden)@c"},
    {"{\"a\":\"http://k:s@h\",\"b\":\"k@h\"}", "{\"a\":\"http://k:(hidden)@h\",\"b\":\"k@h\"}"},
    {"dir=/srv/a:b@c http://kim@host:1 10:30 copse-pull@web ://"},
    {""},
};

TEST(only_passwords_are_hidden, .times = CP_COUNT(texts))
{
    struct buf text = {0};

    buf_span(&text, span_of(texts[_i][0]));
    hide_passwords(&text);
    ck_assert_str_eq(buf_cstr(&text), texts[_i][1] != NULL ? texts[_i][1] : texts[_i][0]);
    buf_fini(&text);
}
