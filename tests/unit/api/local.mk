# unit tests of api
if HAVE_CHECK
check_PROGRAMS += %D%/test_api
TESTS += %D%/test_api
%C%_test_api_SOURCES = \
	%D%/fake_engine.c %D%/fake_engine.h \
	%D%/fake_submit.c \
	%D%/test_auth.c \
	%D%/test_backup.c \
	%D%/test_debug.c \
	%D%/test_api.c %D%/test_api.h \
	%D%/test_keys.c \
	%D%/test_keys_parse.c \
	%D%/test_listing_cache.c \
	%D%/test_members.c \
	%D%/test_mime.c \
	%D%/test_new_token.c \
	%D%/test_route.c \
	%D%/test_stats.c \
	%D%/test_status.c \
	%D%/test_txn_body.c \
	%D%/test_values.c
%C%_test_api_LDADD = $(API_ARCHIVES) $(CHECK_LIBS)
endif
