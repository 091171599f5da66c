# unit tests of httpd: a small service on loopback
if HAVE_CHECK
check_PROGRAMS += %D%/test_httpd
TESTS += %D%/test_httpd
endif
%C%_test_httpd_SOURCES = %D%/test_httpd.c %D%/test_httpd.h %D%/test_stop.c \
	tests/lib/own_tls.c tests/lib/own_tls.h
%C%_test_httpd_LDADD = $(NET_ARCHIVES) $(CHECK_LIBS)
