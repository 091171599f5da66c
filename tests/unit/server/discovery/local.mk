# unit tests of discovery, with a service that is no server
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_discovery
SINGLE_THREADED_TESTS += %D%/test_discovery
%C%_test_discovery_SOURCES = %D%/test_discovery.c %D%/fake_service.c %D%/fake_service.h
%C%_test_discovery_LDADD = $(SERVER_ARCHIVES) $(CHECK_LIBS)
endif
