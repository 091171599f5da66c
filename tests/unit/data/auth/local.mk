# unit tests of auth
if HAVE_CHECK
check_PROGRAMS += %D%/test_auth
TESTS += %D%/test_auth
%C%_test_auth_SOURCES = %D%/test_auth.c
%C%_test_auth_LDADD = $(DATA_ARCHIVES) $(CHECK_LIBS)
endif
