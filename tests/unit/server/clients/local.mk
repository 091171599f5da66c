# unit tests of http: the server before fakes of api and engine, which stand in for libapi.a and libengine.a
if HAVE_CHECK
check_PROGRAMS += %D%/test_http
TESTS += %D%/test_http
endif
%C%_test_http_SOURCES = \
	%D%/client.c %D%/client.h \
	%D%/fake.c %D%/fake.h \
	%D%/fake_api.c \
	%D%/stubs.c \
	%D%/test_cors.c \
	%D%/test_heads.c \
	%D%/test_host.c \
	%D%/test_http.c %D%/test_http.h \
	%D%/test_life.c \
	%D%/test_memory.c \
	%D%/test_requests.c \
	%D%/test_watches.c \
	%D%/test_writes.c \
	tests/lib/shortage.c tests/lib/shortage.h
%C%_test_http_LDADD = $(SERVER_ARCHIVES) $(CHECK_LIBS)

# what a watch tells its client, on an engine that is its hub alone
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_stream
SINGLE_THREADED_TESTS += %D%/test_stream
REDUCED_TESTS += %D%/test_stream
endif
%C%_test_stream_SOURCES = %D%/stream/test_stream.c %D%/stubs.c
%C%_test_stream_LDADD = $(SERVER_ARCHIVES) $(CHECK_LIBS)
