/* Which owner the options give to a file, and which files a preview must not show. */
#include "base/proto/key_mode.h"
#include "deliver/files/files_access.h"
#include "test.h"

static struct files_rights rights_of(const struct files_access *access, const struct tree_node *top,
                                     size_t node, const char *name)
{
    const struct files_rights old = {.mode = 0644, .user = 1, .group = 2};

    return files_access_apply(access, top, top + node, name, old, false);
}

TEST(each_owner_changes_only_the_part_that_it_names)
{
    static const struct tree_node tree[] = {{.key = SPAN("/web"), .is_dir = true, .count = 5},
                                            {.key = SPAN("/web/g"), .count = 1},
                                            {.key = SPAN("/web/gu"), .count = 1},
                                            {.key = SPAN("/web/u"), .is_dir = true, .count = 1},
                                            {.key = SPAN("/web/ug"), .count = 1}};
    static const unsigned owners[][2] = {{1, 2}, {1, 8}, {7, 8}, {7, 2}, {7, 8}};
    struct files_access access = {.owners = {{SPAN("u*"), .has_user = true, .user = 7},
                                             {SPAN("*g*"), .has_group = true, .group = 8},
                                             {SPAN("gu"), .has_user = true, .user = 7}},
                                  .owners_count = 3};

    for (size_t i = 0; i < CP_COUNT(tree); i++) {
        const struct files_rights rights = rights_of(&access, tree, i, "ug");

        ck_assert_uint_eq(rights.user, owners[i][0]);
        ck_assert_uint_eq(rights.group, owners[i][1]);
    }
    /* A pattern can name a destination that is one file, but no star names a directory. */
    access.owners[0].pattern = SPAN("*");
    ck_assert_uint_eq(rights_of(&access, tree + 1, 0, "file").user, 7);
    ck_assert_uint_eq(rights_of(&access, tree, 0, "directory").user, 1);
}

TEST(a_secret_counts_as_closed_also_if_an_option_opens_its_file, .times = 2)
{
    static const struct tree_node tree[] = {
        {.key = SPAN("/web"), .is_dir = true, .count = 5, .mode = KEY_CLOSED},
        {.key = SPAN("/web/by-key"), .count = 1, .mode = KEY_RECORDED | KEY_CLOSED},
        {.key = SPAN("/web/by-option"), .count = 1},
        {.key = SPAN("/web/decrypted"), .count = 1, .is_decrypted = true},
        {.key = SPAN("/web/open"), .count = 1}};
    const struct files_access access = {
        .mode = 0644, .rules = {{SPAN("by-option"), 0600}}, .rules_count = 1};
    const bool has_placeholders = _i == 1;
    json_auto_t *closed = json_object();

    files_access_add_closed(closed, &access, tree, "dest", has_placeholders);
    ck_assert_ptr_nonnull(json_object_get(closed, "by-key"));
    ck_assert_uint_eq(json_object_size(closed), has_placeholders ? 1 : 3);
    ck_assert_ptr_null(json_object_get(closed, "open"));
}
