# unit tests of state
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_leases
SINGLE_THREADED_TESTS += %D%/test_leases
%C%_test_leases_SOURCES = %D%/test_leases.c
%C%_test_leases_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)
endif
