/* What an import does, from its input and what the server has. */

#include "base/clock.h"
#include "base/mem.h"
#include "client/tree/import_plan.h"
#include "test.h"

#include <unistd.h>

#define NOW_NS (1800000000 * NS_PER_S) /* 2027-01-15T08:00:00Z */

#define FILE(key, value)  "{\"key\":\"" key "\",\"value\":\"" value "\"}\n"
#define BRIEF(key, value) "{\"key\":\"" key "\",\"value\":\"" value "\",\"ttl\":60}\n"
#define UNTIL(key, time)  "{\"key\":\"" key "\",\"value\":\"1\",\"expiration\":\"" time "\"}\n"
#define SOON(key)         UNTIL(key, "2027-01-15T08:01:00Z")
#define EXPIRED(key)      UNTIL(key, "2027-01-15T07:00:00Z")
#define WAS_LEASED(key)   UNTIL(key, "1970-01-01T00:00:00Z")
#define DIR(key)          "{\"key\":\"" key "\",\"dir\":true}\n"
#define BRIEF_DIR(key)    "{\"key\":\"" key "\",\"dir\":true,\"ttl\":60}\n"
#define OMITTED(key)      "{\"key\":\"" key "\",\"omitted\":true}\n"
#define ALL(key)          "{\"exported\":\"" key "\"}\n"

#define ROOT(nodes)     "{\"node\":{\"dir\":true,\"nodes\":[" nodes "]}}"
#define HAS(key, value) "{\"key\":\"" key "\",\"value\":\"" value "\",\"modifiedIndex\":7}"
#define HAS_UNTIL(key, value, time)                                                                \
    "{\"key\":\"" key "\",\"value\":\"" value "\",\"expiration\":\"" time "\",\"modifiedIndex\":"  \
    "7}"
#define HAS_TTL(key, value, ttl)                                                                   \
    "{\"key\":\"" key "\",\"value\":\"" value "\",\"expiration\":\"2027-01-15T08:15:00Z\","        \
    "\"ttl\":" #ttl ",\"modifiedIndex\":7}"
#define HAS_DIR(key, nodes) "{\"key\":\"" key "\",\"dir\":true,\"nodes\":[" nodes "]}"
#define HAS_BRIEF_DIR(key, nodes)                                                                  \
    "{\"key\":\"" key "\",\"dir\":true,\"expiration\":\"2027-01-15T08:09:00Z\",\"nodes\":[" nodes  \
    "]}"

static const struct {
    const char *input, *server;
    bool deletes;
    const char *steps; /* | between what has to wait; or why not */
} rows[] = {
    {FILE("/a", "1") FILE("/b", "2"), ROOT(HAS("/a", "1") "," HAS("/b", "1")), false, "set /b"},
    {FILE("/a", "1"), "{}", false, "set /a"},
    /* times to live */
    {BRIEF("/a", "1"), ROOT(HAS("/a", "1")), false, "refresh /a"},
    {BRIEF("/a", "1"), ROOT(HAS_UNTIL("/a", "1", "2027-01-15T08:01:01.9Z")), false, ""},
    {BRIEF("/a", "1"), ROOT(HAS_UNTIL("/a", "1", "2027-01-15T08:00:58Z")), false, "refresh /a"},
    {BRIEF("/a", "2"), ROOT(HAS("/a", "1")), false, "set /a"},
    {FILE("/a", "1"), ROOT(HAS_UNTIL("/a", "1", "2027-01-15T08:01:00Z")), false, "set /a"},
    {BRIEF_DIR("/d"), ROOT(HAS_DIR("/d", "")), false, "time /d"},
    {DIR("/d"), ROOT(HAS_DIR("/d", "")), false, ""},
    /* a key that outlives its line stays as it is, if it soon ends by itself */
    {SOON("/a"), ROOT(HAS_TTL("/a", "1", 900)), false, ""},
    {SOON("/a"), ROOT(HAS_TTL("/a", "1", 901)), false, "refresh /a"},
    {SOON("/a"), ROOT(HAS_TTL("/a", "2", 900)), false, "set /a"},
    {BRIEF("/a", "1"), ROOT(HAS_TTL("/a", "1", 900)), false, "refresh /a"},
    {UNTIL("/a", "2027-01-15T08:16:00Z"), ROOT(HAS_TTL("/a", "1", 900)), false, "refresh /a"},
    {EXPIRED("/a") ALL("/"), ROOT(HAS_TTL("/a", "2", 900)), true, ""},
    {EXPIRED("/a") ALL("/"), ROOT(HAS_TTL("/a", "1", 901)), true, "delete /a@7"},
    {EXPIRED("/a") ALL("/"), ROOT(HAS("/a", "1")), true, "delete /a@7"},
    {EXPIRED("/a") EXPIRED("/d/e/x") EXPIRED("/z") ALL("/"),
     ROOT(HAS_DIR("/d", HAS_DIR("/d/b", "") "," HAS_DIR(
                            "/d/e", HAS_TTL("/d/e/x", "1", 9) "," HAS_TTL("/d/e/y", "1", 9)))),
     true, "delete /d/e/y@7|rmdir /d/b"},
    {EXPIRED("/b/x") EXPIRED("/c/x") ALL("/"),
     ROOT(HAS_DIR("/a", "") "," HAS_DIR("/b", HAS_TTL("/b/x", "1", 9)) "," HAS_DIR(
         "/c", HAS_TTL("/c/x", "1", 9))),
     true, "rmdir /a"},
    /* a key of a past lease is not written, and not deleted if it may still be held */
    {WAS_LEASED("/a") ALL("/"), "{}", true, ""},
    {WAS_LEASED("/a") ALL("/"), ROOT(HAS("/a", "1")), true, ""},
    {WAS_LEASED("/a") ALL("/"), ROOT(HAS("/a", "2")), true, "delete /a@7"},
    /* a directory before what is in it */
    {FILE("/d/e/x", "1") BRIEF_DIR("/d/e") BRIEF_DIR("/d"), "{}", false,
     "make /d|make /d/e|set /d/e/x"},
    /* a complete listing names the directories that expire: this one does not */
    {FILE("/d/x", "1") ALL("/"), ROOT(HAS_BRIEF_DIR("/d", HAS("/d/x", "1"))), false, "time /d"},
    {FILE("/d/x", "1"), ROOT(HAS_BRIEF_DIR("/d", HAS("/d/x", "1"))), false, ""},
    /* what is not in the input */
    {FILE("/a", "1") ALL("/"), ROOT(HAS("/a", "1") "," HAS("/b", "1")), false, ""},
    {FILE("/a", "1") ALL("/"), ROOT(HAS("/a", "1") "," HAS("/b", "1")), true, "delete /b@7"},
    {FILE("/a/x", "1") ALL("/a"), ROOT(HAS_DIR("/a", HAS("/a/x", "1")) "," HAS("/b", "1")), true,
     ""},
    {FILE("/a", "1") ALL("/"),
     ROOT(HAS("/a", "1") "," HAS_DIR("/d", HAS_DIR("/d/e", HAS("/d/e/x", "1")))), true,
     "delete /d/e/x@7|rmdir /d/e|rmdir /d"},
    {DIR("/d") ALL("/d"), "{\"node\":" HAS_DIR("/d", HAS("/d/x", "")) "}", true, "delete /d/x@7"},
    /* omitted keys stay as they are, and so do their directories */
    {OMITTED("/d/x") ALL("/"), ROOT(HAS_DIR("/d", HAS("/d/x", "1") "," HAS("/d/y", "1"))), true,
     "delete /d/y@7"},
    {OMITTED("/d") ALL("/"), ROOT(HAS_DIR("/d", HAS("/d/x", "1"))), true, ""},
    {OMITTED("/d/x") ALL("/"), ROOT(HAS("/d", "1")), true, ""},
    {ALL("/"), ROOT(HAS("/\\ufffd", "1")), true, ""},
    /* in the way */
    {FILE("/d", "1") ALL("/"), ROOT(HAS_DIR("/d", HAS_DIR("/d/e", HAS("/d/e/x", "1")))), true,
     "delete /d/e/x@7|rmdir /d/e|rmdir /d|set /d"},
    {FILE("/d/x", "1") ALL("/"), ROOT(HAS("/d", "1")), true, "delete /d@7|set /d/x"},
    {DIR("/d") ALL("/"), ROOT(HAS("/d", "1")), true, "delete /d@7|make /d"},
    {FILE("/d", "1") ALL("/"), ROOT(HAS_DIR("/d", HAS("/d/x", "1"))), false,
     "line 1: on the server /d is a directory, but the input needs a file there"},
    {FILE("/a", "") FILE("/d/x", "1"), ROOT(HAS("/a", "") "," HAS("/d", "1")), true,
     "line 2: on the server /d is a file, but the input needs a directory there"},
    /* a server that lists in another order */
    {FILE("/a", "1") FILE("/b", "1") FILE("/c", "1") FILE("/d", "1"),
     ROOT(HAS("/d", "1") "," HAS("/a", "1") "," HAS("/c", "2") "," HAS("/b", "1")), false,
     "set /c"},
};

static void read_input(struct tree_input *in, const char *text)
{
    struct buf why = {0};
    int ends[2];

    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_eq(write(ends[1], text, strlen(text)), (ssize_t)strlen(text));
    close(ends[1]);
    ck_assert_msg(tree_input_read(in, ends[0], TREE_INPUT_LIMITS, NOW_NS, &why) == 0, "%s", buf_cstr(&why));
    close(ends[0]);
    buf_fini(&why);
}

static void show_steps(const struct import_plan *p, struct buf *out)
{
    static const char *const actions[] = {
        [PLAN_SET] = "set",           [PLAN_REFRESH] = "refresh",    [PLAN_MAKE_DIR] = "make",
        [PLAN_SET_DIR_TIME] = "time", [PLAN_DELETE_FILE] = "delete", [PLAN_DELETE_DIR] = "rmdir"};

    for (size_t i = 0; i < PLAN_LISTS; i++) {
        for (size_t k = 0; k < p->lists[i].count; k++) {
            const struct plan_step *s = &p->lists[i].steps[k];
            struct span key = plan_step_key(s);
            bool waits = k == 0 || s->rank != s[-1].rank;

            buf_printf(out, "%s%s %.*s",
                       out->len == 0 ? ""
                       : waits       ? "|"
                                     : " ",
                       actions[s->action], (int)key.len, key.ptr);
            if (s->action == PLAN_DELETE_FILE)
                buf_printf(out, "@%llu", (unsigned long long)s->modified);
        }
    }
}

TEST(steps, .times = CP_COUNT(rows))
{
    struct tree_input in;
    struct import_plan p;
    struct listing l;
    struct tree_node n;
    struct buf got = {0};
    int rc = 0;

    read_input(&in, rows[_i].input);
    import_plan_begin(&p, &in, rows[_i].deletes);
    if (listing_begin(&l, span_of(rows[_i].server))) {
        while (rc == 0 && listing_next(&l, &n))
            rc = import_plan_node(&p, &n, &got);
    }
    listing_fini(&l);
    import_plan_end(&p);
    if (rc == 0)
        show_steps(&p, &got);
    ck_assert_str_eq(buf_cstr(&got), rows[_i].steps);
    import_plan_fini(&p);
    tree_input_fini(&in);
    buf_fini(&got);
}

static const struct {
    const char *input, *listings;
} wanted[] = {
    {"", ""},
    {FILE("/a/b/c", ""), "/a/b/c "},
    {FILE("/a/b/c", "") FILE("/a/b/d", ""), "/a/b "},
    {FILE("/a/b", "") FILE("/a/bc", ""), "/a "},
    {FILE("/a", "") FILE("/b", ""), "/ "},
    {FILE("/a/x", "") ALL("/a"), "/a "},
    {FILE("/a/x", "") ALL("/a") ALL("/"), "/ "},
    {FILE("/a/x", "") FILE("/b/x", "") ALL("/a"), "/a /b/x "},
    /* listings do not show what is hidden */
    {FILE("/a/x", "") FILE("/a/_h/x", "") FILE("/a/_h/y", "") ALL("/"), "/ /a/_h "},
    {FILE("/a/1", "") FILE("/a/_h/x", "") FILE("/a/z", "") FILE("/a/zz", ""), "/a /a/_h/x "},
    {FILE("/_h", "") FILE("/_i", "") ALL("/"), "/ /_h /_i "},
};

TEST(listed_directories, .times = CP_COUNT(wanted))
{
    struct tree_input in;
    struct import_plan p;
    struct span *dirs = NULL;
    struct buf got = {0};

    read_input(&in, wanted[_i].input);
    import_plan_begin(&p, &in, false);

    size_t n = import_plan_listings(&p, &dirs);

    for (size_t i = 0; i < n; i++) {
        buf_span(&got, dirs[i].len > 0 ? dirs[i] : SPAN("/"));
        buf_char(&got, ' ');
    }
    ck_assert_str_eq(buf_cstr(&got), wanted[_i].listings);
    mem_free(dirs);
    import_plan_fini(&p);
    tree_input_fini(&in);
    buf_fini(&got);
}
