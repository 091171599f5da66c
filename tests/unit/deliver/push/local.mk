# unit tests of push
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_canary
SINGLE_THREADED_TESTS += %D%/test_canary
%C%_test_canary_SOURCES = %D%/test_canary.c %D%/test_canary.h %D%/test_choosing.c %D%/test_endings.c %D%/test_locks.c \
	%D%/test_replacing.c %D%/test_waves.c %D%/scripted_fleet.c %D%/scripted_fleet.h
%C%_test_canary_LDADD = $(DELIVER_ARCHIVES) $(CHECK_LIBS)
endif
