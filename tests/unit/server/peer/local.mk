# unit tests of peer: whole peer floors in one process, over loopback, before fakes of api and engine
if HAVE_CHECK
check_PROGRAMS += %D%/test_peer
TESTS += %D%/test_peer
endif
%C%_test_peer_SOURCES = \
	%D%/node.c %D%/node.h \
	%D%/test_bytes.c \
	%D%/test_calls.c \
	%D%/test_names.c \
	%D%/test_pages.c \
	%D%/test_peer.c %D%/test_peer.h \
	%D%/test_snapshots.c \
	%D%/test_strangers.c \
	%D%/test_sockets.c \
	%D%/test_streams.c \
	%D%/test_tls.c \
	tests/lib/shortage.c tests/lib/shortage.h
%C%_test_peer_LDADD = $(SERVER_ARCHIVES) $(CHECK_LIBS)
