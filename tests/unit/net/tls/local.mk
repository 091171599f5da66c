# unit tests of tls
if HAVE_CHECK
check_PROGRAMS += %D%/test_tls
TESTS += %D%/test_tls
endif
%C%_test_tls_SOURCES = %D%/test_tls.c tests/lib/own_tls.c tests/lib/own_tls.h
%C%_test_tls_LDADD = $(NET_ARCHIVES) $(CHECK_LIBS)
