# unit tests of membership
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_etcd_ids
SINGLE_THREADED_TESTS += %D%/test_etcd_ids
%C%_test_etcd_ids_SOURCES = %D%/test_etcd_ids.c
%C%_test_etcd_ids_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)

SINGLE_THREADED_BINARIES += %D%/test_initial_cluster
SINGLE_THREADED_TESTS += %D%/test_initial_cluster
%C%_test_initial_cluster_SOURCES = %D%/test_initial_cluster.c
%C%_test_initial_cluster_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)

SINGLE_THREADED_BINARIES += %D%/test_member_table
SINGLE_THREADED_TESTS += %D%/test_member_table
%C%_test_member_table_SOURCES = %D%/test_member_table.c
%C%_test_member_table_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)
endif
