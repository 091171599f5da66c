# unit tests of watch
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_watch
SINGLE_THREADED_TESTS += %D%/test_watch
REDUCED_TESTS += %D%/test_watch
%C%_test_watch_SOURCES = \
	%D%/test_history.c \
	%D%/test_hub.c \
	%D%/test_hub_model.c \
	%D%/test_watch.c %D%/test_watch.h
%C%_test_watch_LDADD = $(DATA_ARCHIVES) $(CHECK_LIBS)
endif
