# unit tests of codec
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_codec
SINGLE_THREADED_TESTS += %D%/test_codec
REDUCED_TESTS += %D%/test_codec
%C%_test_codec_SOURCES = \
	%D%/snap.c %D%/snap.h \
	%D%/test_codec.c %D%/test_codec.h \
	%D%/test_command.c \
	%D%/test_dump.c \
	%D%/test_dump_model.c \
	%D%/test_event.c \
	%D%/test_get.c \
	%D%/test_leases.c \
	%D%/test_txn.c \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_test_codec_LDADD = $(DATA_ARCHIVES) $(CHECK_LIBS)
endif
