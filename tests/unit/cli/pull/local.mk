# fleets of simulated machines, with push --canary
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_fleets
SINGLE_THREADED_TESTS += %D%/test_fleets
%C%_test_fleets_SOURCES = %D%/test_fleets.c %D%/world.h %D%/world_host.c %D%/world_pusher.c
%C%_test_fleets_LDADD = $(CLI_ARCHIVES) $(CHECK_LIBS)
endif
