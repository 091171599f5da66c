# simulated machines: each rule by itself, and fleets under faults
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_machines
SINGLE_THREADED_TESTS += %D%/test_machines
%C%_test_machines_SOURCES = %D%/test_machines.c %D%/test_machines.h %D%/test_blame.c %D%/test_boot.c %D%/test_choice.c \
	%D%/test_fleets.c %D%/test_health.c %D%/test_lock.c %D%/test_patience.c %D%/test_trial.c %D%/test_shifts.c \
	%D%/test_bad_days.c %D%/one_machine.c %D%/one_machine.h \
	%D%/world.h %D%/world_host.c %D%/world_invariants.c %D%/world_pusher.c
%C%_test_machines_LDADD = $(DELIVER_ARCHIVES) $(CHECK_LIBS)
endif
