#include "service/install/variables_edit.h"
#include "test.h"

#define EXISTING "COPSE_INITIAL_CLUSTER_STATE=existing\n"

static const struct variables_edit founder = {.drops_identity = true};
static const struct variables_edit new_member = {.drops_identity = true, .adds_existing = true};
static const struct variables_edit same_member = {.adds_existing = true};

static void becomes(struct variables_edit edit, const char *old, const char *want)
{
    variables_edit_apply(&edit, span_of(old));
    ck_assert_str_eq(buf_cstr(&edit.text), want);
    ck_assert_int_eq(edit.changes.len > 0, strcmp(old, want) != 0);
    variables_edit_fini(&edit);
}

TEST(only_the_variables_of_another_server_become_comments)
{
    becomes(founder, "COPSE_NAME=a\nCOPSE_MAX_MEMORY=1G\n#COPSE_JOIN=it's\n ETCD_DISCOVERY = b",
            "#COPSE_NAME=a\nCOPSE_MAX_MEMORY=1G\n#COPSE_JOIN=it's\n# ETCD_DISCOVERY = b\n");
    becomes(founder, EXISTING, "#" EXISTING);
    becomes(same_member, "COPSE_JOIN=a", "COPSE_JOIN=a\n" EXISTING);
}

TEST(the_file_of_variables_may_be_saved_in_any_way)
{
    becomes(founder, "\357\273\277COPSE_NAME=a\r\n\r\nCOPSE_JOIN=\r\nA=1\r\n",
            "#\357\273\277COPSE_NAME=a\r\n\r\n#COPSE_JOIN=\r\nA=1\r\n");
}

TEST(a_value_may_have_several_lines)
{
    becomes(founder, "COPSE_JOIN=a,\\\nb\nA=it's\n", "#COPSE_JOIN=a,\\\n#b\nA=it's\n");
    becomes(founder, "COPSE_JOIN=\"a\\\",\nb\"\nA=1\n", "#COPSE_JOIN=\"a\\\",\n#b\"\nA=1\n");
    becomes(founder, "A='\nCOPSE_NAME=a\\'\nCOPSE_NAME=b\\",
            "A='\nCOPSE_NAME=a\\'\n#COPSE_NAME=b\\\n");
}

TEST(the_state_existing_is_added_once)
{
    becomes(new_member, "", EXISTING);
    becomes(new_member, EXISTING, EXISTING);
    becomes(same_member, EXISTING "COPSE_INITIAL_CLUSTER_STATE=new\n",
            EXISTING "COPSE_INITIAL_CLUSTER_STATE=new\n" EXISTING);
}
