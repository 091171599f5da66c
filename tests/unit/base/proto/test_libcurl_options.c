#include "test.h"

#include "base/proto/libcurl_options.h"

TEST(only_two_versions_of_libcurl_get_an_empty_ca_directory)
{
    ck_assert_ptr_null(libcurl_ca_dir(NULL, 0x081401));
    ck_assert_str_eq(libcurl_ca_dir(NULL, 0x081500), "/dev/null");
    ck_assert_str_eq(libcurl_ca_dir(NULL, 0x081601), "/dev/null");
    ck_assert_ptr_null(libcurl_ca_dir(NULL, 0x081700));
    ck_assert_str_eq(libcurl_ca_dir("/certs", 0x081600), "/certs");
}
