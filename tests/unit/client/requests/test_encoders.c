/* The bytes of writes, queries and transactions. */
#include "base/proto/limits.h"
#include "client/requests/key_query.h"
#include "client/requests/transaction.h"
#include "test.h"

#include <stdlib.h>

#define KEY .key = SPAN("/k")

/* Tables write ' for ". */
static void expect_json(struct buf *got, const char *wanted)
{
    for (size_t i = 0; i < got->len; i++) {
        ck_assert(got->ptr[i] != '\'');
        if (got->ptr[i] == '"')
            got->ptr[i] = '\'';
    }
    ck_assert_str_eq(buf_cstr(got), wanted);
}

static const struct {
    struct key_write write;
    const char *form; /* METHOD QUERY, and the body if there is one; NULL: no form can say it */
    const char *json; /* NULL: no transaction can */
} writes[] = {
    {{KEY}, "PUT  value=", "{'action':'set','key':'/k','value':''}"},
    {{KEY, .value = SPAN("a b&\"\n"), .ttl_s = 5, .mode = "600"},
     "PUT  ttl=5&mode=600&value=a+b%26%22%0A",
     "{'action':'set','key':'/k','value':'a b&\\'\\n','ttl':5,'mode':'600'}"},
    {{KEY, .value = SPAN("\xff")},
     "PUT  value=%FF",
     "{'action':'set','key':'/k','value64':'/w=='}"},
    {{KEY, .value = SPAN("\0")}, "PUT  value=%00", "{'action':'set','key':'/k','value64':'AA=='}"},
    {{KEY, .value = SPAN("\0"), .is_text = true},
     "PUT  value=%00",
     "{'action':'set','key':'/k','value':'\\u0000'}"},
    {{KEY, .value = SPAN("v"), .prev_index = 7, .prev_value = SPAN("w")},
     "PUT prevIndex=7&prevValue=w value=v",
     "{'action':'update','key':'/k','value':'v'}"},
    {{KEY, .prev_index = 7, .lease = SPAN("/l")},
     NULL,
     "{'action':'set','key':'/k','value':'','lease':'/l'}"},
    {{KEY_ACTION_CREATE, KEY, .is_dir = true, .mode = "600"},
     "PUT dir=true&prevExist=false ",
     "{'action':'create','key':'/k','dir':true}"},
    {{KEY_ACTION_UPDATE, KEY, .value = SPAN("v"), .mode = "600", .ttl_s = 5, .keeps_value = true,
      .is_quiet = true},
     "PUT prevExist=true ttl=5&refresh=true&noValueOnSuccess=true",
     NULL},
    {{KEY, .value = SPAN("a&b"), .mode = "755", .ttl_s = 5, .is_raw = true},
     "PUT ttl=5&mode=755&raw=true a&b",
     NULL},
    {{KEY_ACTION_APPEND, KEY, .value = SPAN("v"), .delay_s = 9},
     "POST  delay=9&value=v",
     "{'action':'append','key':'/k','value':'v','delay':9}"},
    {{KEY_ACTION_INCR, KEY, .value = SPAN("+2"), .window_s = 60},
     "PATCH  incr=%2B2&window=60",
     "{'action':'incr','key':'/k','value':'+2','window':60}"},
    {{KEY_ACTION_DELETE, KEY, .is_dir = true, .is_recursive = true, .prev_index = UINT64_MAX},
     "DELETE dir=true&prevIndex=18446744073709551615&recursive=true",
     "{'action':'delete','key':'/k','dir':true,'recursive':true}"},
    {{KEY_ACTION_GET, KEY}, NULL, "{'action':'get','key':'/k'}"},
};

TEST(a_write_has_two_encodings, .times = CP_COUNT(writes))
{
    SCOPED(buf) query = {0}, body = {0}, line = {0}, json = {0};

    if (writes[_i].form != NULL) {
        struct key_form form = key_write_form(&writes[_i].write, &query, &body);

        buf_printf(&line, "%s %s%s%s", form.method, buf_cstr(&query),
                   form.content_type != NULL ? " " : "", buf_cstr(&body));
        ck_assert_str_eq(buf_cstr(&line), writes[_i].form);
    }
    if (writes[_i].json != NULL) {
        key_write_json(&writes[_i].write, &json);
        expect_json(&json, writes[_i].json);
    }
}

TEST(a_form_beyond_the_limit_has_fewer_escapes, .times = 2)
{
    SCOPED(buf) value = {0}, query = {0}, body = {0};
    struct span escaped = SPAN("value=%FF%26");
    size_t padding = LIMIT_FORM_BYTES - escaped.len + (size_t)_i;

    buf_lit(&value, "\xff&");
    buf_reserve(&value, padding);
    memset(value.ptr + value.len, 'x', padding);
    value.len += padding;
    key_write_form(&(struct key_write){KEY, .value = buf_as_span(&value)}, &query, &body);
    ck_assert(span_starts(buf_as_span(&body), _i == 0 ? escaped : SPAN("value=\xff%26x")));
    ck_assert_uint_le(body.len, LIMIT_FORM_BYTES);
}

TEST(the_other_parameters_count_for_that_limit)
{
    SCOPED(buf) value = {0}, query = {0}, body = {0};
    size_t padding = LIMIT_FORM_BYTES - strlen("mode=600&noValueOnSuccess=true&value=%FF") + 1;

    buf_lit(&value, "\xff");
    buf_reserve(&value, padding);
    memset(value.ptr + value.len, 'x', padding);
    value.len += padding;

    const struct key_write w = {KEY, .value = buf_as_span(&value), .mode = "600", .is_quiet = true};

    key_write_form(&w, &query, &body);
    ck_assert_uint_le(body.len, LIMIT_FORM_BYTES);
}

TEST(a_copy_has_the_fields_of_its_node)
{
    const struct tree_node node = {.key = SPAN("/source"),
                                   .value = SPAN("v"),
                                   .ttl_s = 5,
                                   .has_expiration = true,
                                   .mode = KEY_MODE_ALL};
    struct key_write w = key_write_of_change(&(struct tree_change){SPAN("/k"), NULL, &node});
    SCOPED(buf) json = {0};

    key_write_json(&w, &json);
    expect_json(&json, "{'action':'set','key':'/k','value':'v','ttl':5,'mode':'700'}");
}

TEST(a_transaction_tests_its_fence_first)
{
    SCOPED(transaction) t = {0};
    SCOPED(buf) json = {0};
    SCOPED(fail) f = {0};

    transaction_encode(&t, &json);
    expect_json(&json, "{'if':[],'then':[]}");
    transaction_add(
        &t, &(struct key_write){KEY_ACTION_DELETE, KEY, .prev_index = 7, .prev_value = SPAN("w")});
    transaction_add(&t, &(struct key_write){.key = SPAN("/d"), .is_dir = true});
    transaction_require_tree(&t, SPAN("/t"), 0);
    transaction_require(&t, (struct key_condition){KEY_TEST_MISSING, .key = SPAN("/m")});
    transaction_require(&t, (struct key_condition){KEY_TEST_VALUE, SPAN("/e"), .value = SPAN("")});
    t.message = SPAN("why");
    ck_assert_int_eq(setenv("COPSE_FENCE", "/a@3\n/b@0", 1), 0);
    ck_assert_int_eq(transaction_add_fence(&t, &f), 0);
    buf_clear(&json);
    transaction_encode(&t, &json);
    ck_assert_int_eq(unsetenv("COPSE_FENCE"), 0);
    expect_json(&json, "{'if':[{'key':'/a','createdIndex':3},{'key':'/b','createdIndex':0},"
                       "{'key':'/t','treeIndex':0},{'key':'/m','exists':false},"
                       "{'key':'/e','value':''},{'key':'/k','modifiedIndex':7,'value':'w'}],"
                       "'then':[{'action':'delete','key':'/k'},"
                       "{'action':'set','key':'/d','dir':true}],'message':'why'}");
}

static const struct {
    struct key_query query;
    const char *pairs;
} queries[] = {
    {{0}, ""},
    {{.names_defaults = true}, "quorum=false&recursive=false&sorted=false"},
    {{.waits = true}, "recursive=false&wait=true"},
    {{.waits = true, .names_defaults = true}, "recursive=false&wait=true&waitIndex=0"},
    {{.waits = true, .is_recursive = true, .wait_index = 7},
     "recursive=true&wait=true&waitIndex=7"},
    {{.has_min_index = true, .has_depth = true, .has_timeout = true},
     "minIndex=0&depth=0&timeout=0"},
    {{.needs_quorum = true, .is_sorted = true, .has_exact_values = true, .facts = KEY_FACTS_MODE},
     "facts=mode&value64=true&quorum=true&sorted=true"},
    {{.omits_values = true, .facts = KEY_FACTS_ALL, .limit = 1, .before = 9},
     "keys=true&facts=true&limit=1&before=9"},
    {{.has_sizes = true, .is_raw = true, .has_hidden = true}, "hidden=true&keys=sizes&raw=true"},
    {{.at = SPAN("10:00+01")}, "at=10%3A00%2B01"},
};

TEST(a_query_names_what_it_asks, .times = CP_COUNT(queries))
{
    SCOPED(buf) pairs = {0};

    key_query_encode(&queries[_i].query, &pairs);
    ck_assert_str_eq(buf_cstr(&pairs), queries[_i].pairs);
}
