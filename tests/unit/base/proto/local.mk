# unit tests of proto
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_proto
SINGLE_THREADED_TESTS += %D%/test_proto
%C%_test_proto_SOURCES = %D%/test_proto.c %D%/test_proto.h %D%/test_peer_url.c
%C%_test_proto_LDADD = $(BASE_ARCHIVES) $(CHECK_LIBS)
endif
