# unit tests of state
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_leases
SINGLE_THREADED_TESTS += %D%/test_leases
%C%_test_leases_SOURCES = %D%/test_leases.c
%C%_test_leases_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)

SINGLE_THREADED_BINARIES += %D%/test_history
SINGLE_THREADED_TESTS += %D%/test_history
%C%_test_history_SOURCES = %D%/test_history.c tests/model/replica.c tests/model/replica.h \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_test_history_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)

SINGLE_THREADED_BINARIES += %D%/test_trials
SINGLE_THREADED_TESTS += %D%/test_trials
%C%_test_trials_SOURCES = %D%/test_trials.c tests/model/replica.c tests/model/replica.h \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_test_trials_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)
endif
