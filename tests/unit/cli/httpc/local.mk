# unit tests of httpc
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_httpc
SINGLE_THREADED_TESTS += %D%/test_httpc
%C%_test_httpc_SOURCES = %D%/test_httpc.c
%C%_test_httpc_LDADD = $(CLIENT_ARCHIVES) $(CHECK_LIBS)
endif
