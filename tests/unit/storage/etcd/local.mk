# unit tests of etcd
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_etcd
SINGLE_THREADED_TESTS += %D%/test_etcd
%C%_test_etcd_SOURCES = \
	%D%/messages.c %D%/messages.h \
	%D%/test_etcd.c %D%/test_etcd.h \
	%D%/test_log_files.c \
	%D%/test_replay.c \
	%D%/test_snapshot.c \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_test_etcd_LDADD = $(STORAGE_ARCHIVES) $(CHECK_LIBS)
endif
