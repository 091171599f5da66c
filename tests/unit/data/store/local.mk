if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_store %D%/test_traps
SINGLE_THREADED_TESTS += %D%/test_store %D%/test_traps
%C%_test_store_SOURCES = \
	%D%/suite.h \
	%D%/test_account.c \
	%D%/test_apply.c \
	%D%/test_bulk.c \
	%D%/test_event.c \
	%D%/test_expire.c \
	%D%/test_path.c \
	%D%/test_read.c \
	%D%/test_store.c \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_test_store_LDADD = $(DATA_ARCHIVES) $(CHECK_LIBS)

%C%_test_traps_SOURCES = %D%/small/test_traps.c \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_test_traps_CPPFLAGS = $(AM_CPPFLAGS) $(STORE_SMALL)
%C%_test_traps_LDADD = src/libstore_small.a $(DATA_ARCHIVES) $(CHECK_LIBS)
endif
