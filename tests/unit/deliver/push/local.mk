# unit tests of push
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_canary
SINGLE_THREADED_TESTS += %D%/test_canary
%C%_test_canary_LDADD = $(CLI_ARCHIVES) $(CHECK_LIBS)
endif
