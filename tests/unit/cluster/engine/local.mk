# unit tests of engine: one member, and three on simulated wires
if HAVE_CHECK
check_PROGRAMS += %D%/test_engine
TESTS += %D%/test_engine
%C%_test_engine_SOURCES = \
	%D%/engine_rig.c %D%/engine_rig.h \
	%D%/test_clock_steps.c \
	%D%/test_cluster_time.c \
	%D%/test_engine.c \
	%D%/test_engine_events.c \
	%D%/test_engine_gather.c \
	%D%/test_engine_hold.c \
	%D%/test_engine_inbox.c \
	%D%/test_engine_parts.c \
	%D%/test_engine_room.c \
	%D%/test_engine_steps.c \
	%D%/test_engine_turns.c \
	%D%/test_renewals.c \
	%D%/under_sanitizer.h
%C%_test_engine_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)

check_PROGRAMS += %D%/test_cluster
TESTS += %D%/test_cluster
%C%_test_cluster_SOURCES = \
	%D%/test_cluster.c \
	%D%/test_cluster_alone.c \
	%D%/test_cluster_level.c \
	%D%/test_cluster_members.c \
	%D%/trio.c %D%/trio.h \
	%D%/trio_watch.c \
	%D%/trio_wire.c %D%/trio_wire.h \
	%D%/under_sanitizer.h
%C%_test_cluster_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)
endif
