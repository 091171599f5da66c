# simulation: members of a cluster on virtual disks, wires and clocks
SINGLE_THREADED_BINARIES += %D%/sim_consensus
dist_check_SCRIPTS += %D%/seeds.test %D%/guards.test
SINGLE_THREADED_TESTS += %D%/seeds.test
REDUCED_TESTS += %D%/seeds.test
PLAIN_TESTS += %D%/guards.test

%C%_sim_consensus_SOURCES = \
	%D%/sim.h \
	%D%/sim_chaos.c \
	%D%/sim_check.c \
	%D%/sim_consensus.c \
	%D%/sim_core.c \
	%D%/sim_disk.c \
	%D%/sim_net.c \
	%D%/sim_node.c \
	%D%/sim_world.c \
	tests/lib/consensus_look.c tests/lib/consensus_look.h
%C%_sim_consensus_CPPFLAGS = $(AM_CPPFLAGS) -DCONSENSUS_SWITCHES
%C%_sim_consensus_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=raft_step
%C%_sim_consensus_LDADD = src/libconsensus_switches.a $(CLUSTER_ARCHIVES)

EXTRA_DIST += tools/simulate

# whole members; --wrap puts the simulation's eyes between their parts
SINGLE_THREADED_BINARIES += %D%/sim_engines
dist_check_SCRIPTS += %D%/engines.test %D%/engines_more.test %D%/planted.test
SINGLE_THREADED_TESTS += %D%/engines.test
PLAIN_TESTS += %D%/engines_more.test %D%/planted.test
%C%_sim_engines_SOURCES = \
	%D%/engines.c %D%/engines.h \
	%D%/engines_chaos.c \
	%D%/engines_client.c \
	%D%/engines_copies.c \
	%D%/engines_leases.c \
	%D%/engines_member.c \
	%D%/engines_members.c \
	%D%/engines_mistakes.c \
	%D%/engines_ops.c \
	%D%/engines_planted.c \
	%D%/engines_streams.c \
	%D%/engines_time.c \
	%D%/engines_truth.c \
	%D%/engines_watch.c \
	%D%/engines_wire.c \
	%D%/engines_world.c \
	tests/lib/consensus_look.c tests/lib/consensus_look.h \
	tests/lib/faultfile.c tests/lib/faultfile.h \
	tests/lib/faultio.c tests/lib/faultio.h \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_sim_engines_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=_exit,--wrap=rand_u64,--wrap=consensus_new,--wrap=consensus_start \
	-Wl,--wrap=consensus_submit,--wrap=consensus_durable,--wrap=consensus_installed \
	-Wl,--wrap=consensus_receive,--wrap=consensus_transfer,--wrap=hub_restore \
	-Wl,--wrap=consensus_forget,--wrap=consensus_snapshot_owed \
	-Wl,--wrap=wal_append,--wrap=render_event,--wrap=cluster_time_now,--wrap=cluster_time_start,--wrap=cluster_time_skip
%C%_sim_engines_LDADD = $(SERVER_ARCHIVES) -lm
