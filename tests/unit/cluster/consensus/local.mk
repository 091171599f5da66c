# unit tests of consensus: it links nothing but itself and base
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_consensus
SINGLE_THREADED_TESTS += %D%/test_consensus
%C%_test_consensus_SOURCES = \
	%D%/rig.c %D%/rig.h \
	%D%/test_consensus.c \
	%D%/test_first_election.c \
	%D%/test_forget.c \
	%D%/test_libraft_workarounds.c \
	%D%/test_log_cache.c \
	%D%/test_outdated.c \
	%D%/test_announce_commit.c \
	tests/lib/consensus_look.c tests/lib/consensus_look.h
%C%_test_consensus_CPPFLAGS = $(AM_CPPFLAGS) -DCONSENSUS_SWITCHES
%C%_test_consensus_LDADD = src/libconsensus_switches.a $(CLUSTER_ARCHIVES) $(CHECK_LIBS)
endif
