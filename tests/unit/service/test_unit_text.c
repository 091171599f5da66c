#include "service/unit_text.h"
#include "test.h"

static void copy_is(const char *unit, struct unit_rehearsal rehearsal, const char *want)
{
    struct buf out = {0};

    unit_text_copy(&out, span_of(unit), rehearsal);
    ck_assert_str_eq(buf_cstr(&out), want);
    buf_fini(&out);
}

static void program_is(const char *words, const char *want)
{
    struct buf shown = {0}, got = {0};

    buf_printf(&shown, "ExecStart={ path=%.*s ; argv[]=%s ; ignore_errors=no ; pid=0 }\n",
               (int)strcspn(words, " "), words, words);
    buf_span(&got, unit_text_program(buf_as_span(&shown)));
    ck_assert_str_eq(buf_cstr(&got), want);
    buf_fini(&shown);
    buf_fini(&got);
}

TEST(a_copy_has_only_the_service_sections)
{
    copy_is("# /a\n[Unit]\nConflicts=etcd.service\n[Service]\nUser=a\n[Install]\nWantedBy=b\n"
            "# /b\n[Service]\nUser=b\nSockets=copse.socket\n",
            UNIT_NO_REHEARSAL, "User=a\nUser=b\n");
}

TEST(a_drop_in_may_be_saved_in_any_way)
{
    copy_is("\xef\xbb\xbf[Service]\r\n\r\n  User = a \r\n; note\r\nEnvironment=A=1\\\r\n"
            "# between\r\n[B]=2\r\nGroup=b\\\\\nUMask=7\\",
            UNIT_NO_REHEARSAL, "User=a\nEnvironment=A=1 [B]=2\nGroup=b\\\\\nUMask=7\n");
}

TEST(hooks_are_left_out)
{
    copy_is("[Service]\nExecCondition=/a\nExecStartPre=/b \\\n c\nExecStart=/d\nExecStartPost=/e\n"
            "ExecReload=/f\nExecStop=/g\nExecStopPost=/h\nExecStartPre=\n",
            UNIT_NO_REHEARSAL, "ExecStart=/d\nExecStartPre=\n");
}

TEST(specifiers_name_the_original_unit)
{
    copy_is("[Service]\nEnvironment=A=%n %N %p %%n %H 5%\n", UNIT_NO_REHEARSAL,
            "Environment=A=copse.service copse copse %%n %H 5%\n");
}

TEST(a_trial_replaces_only_the_file_of_variables)
{
    copy_is("[Service]\nEnvironmentFile=-/etc/default/copse\nEnvironmentFile=/etc/default/copse2\n",
            (struct unit_rehearsal){.variables = "/run/rehearsal"},
            "EnvironmentFile=/run/rehearsal\nEnvironmentFile=/etc/default/copse2\n");
}

TEST(a_trial_reads_variables_from_its_directory_of_settings)
{
    copy_is("[Service]\nEnvironmentFile=-/etc/copse/a\nEnvironmentFile=/etc/copse2/b\n"
            "EnvironmentFile=/etc/copse/%N\nEnvironmentFile=\n",
            (struct unit_rehearsal){.settings_dir = "/run/t"},
            "EnvironmentFile=-/run/t/a\nEnvironmentFile=/etc/copse2/b\n"
            "EnvironmentFile=/run/t/copse\nEnvironmentFile=\n");
}

#define PACKAGED "/bin/sh -c test ! -e /etc/copse/service.env || cd /etc/copse;"

TEST(the_program_is_the_one_that_becomes_the_server)
{
    program_is("/usr/bin/copse serve --name a", "/usr/bin/copse");
    program_is(PACKAGED " exec /usr/bin/copse serve", "/usr/bin/copse");
    program_is(PACKAGED " a=b;     exec /usr/bin/copse serve --name a", "/usr/bin/copse");
    program_is(PACKAGED " exec env -i /usr/bin/copse serve", "env");
    program_is(PACKAGED " /opt/wrapper /usr/bin/copse serve", "");
    program_is("/bin/sh -c /opt/old; exec /usr/bin/copse serve", "/bin/sh");
    ck_assert_uint_eq(unit_text_program(SPAN("ExecStart=\n")).len, 0);
    ck_assert_uint_eq(unit_text_program(SPAN("")).len, 0);
}

TEST(paths_of_drop_ins_may_have_spaces_with_and_without_quotes)
{
    static const char *const want[] = {"/a b.conf", "/c \"$.conf", "/d\\x2d.conf", "/e.conf", ""};
    struct span list = SPAN("/a b.conf \"/c \\\"\\$.conf\" /d\\x2d.conf /e.conf");
    struct buf path = {0};

    for (size_t i = 0; i < CP_COUNT(want); i++) {
        unit_text_take_path(&list, &path);
        ck_assert_str_eq(buf_cstr(&path), want[i]);
    }
    buf_fini(&path);
}
