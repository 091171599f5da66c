# unit tests of proxy: what needs neither members nor clients
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_proxy
SINGLE_THREADED_TESTS += %D%/test_proxy
%C%_test_proxy_SOURCES = %D%/test_proxy.c
%C%_test_proxy_LDADD = $(SERVER_ARCHIVES) $(CHECK_LIBS)
endif
