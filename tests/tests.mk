# tests.mk - finds the tests, and says which of them `make check` runs. Automake does not read this file.
#
#   make check                      the quick tests. With a sanitizer or coverage: all tests
#   make check SUITE=all            all tests that this build can run
#   make check SUITE='quick slow'   the tests of these suites
#
# CONTRIBUTING.md says what the suites are, and how to choose one.

# --- C programs ---------------------------------------------------------------------------------

# $(call link,TARGET,PATTERNS,ARCHIVES,SUFFIX): TARGET has an object with that suffix for each C file that matches. It
# also depends on the source folders, so that it loses the object of a removed file. A second call adds more files.
link = $(call link_files,$1,$(call in_tree,$2),$3,$4)
link_files = $(eval $1: $(2:.c=$4.$(OBJEXT)) $3 $(addprefix $(srcdir)/,$(sort $(dir $2)))) \
	$(eval $(2:.c=$4.$(OBJEXT)): | $(addsuffix .dirstamp,$(sort $(dir $2))))
# A program takes what it calls of tests/lib from this archive. For unit tests, that includes main.
program = $(call link,$1,$2,tests/libtests.a $3,$4)$(eval programs += $1)
not_in_library = tests/lib/fork_server.c $(if $(have_check),,tests/lib/test.c tests/lib/own_tls.c)
$(call link,tests/libtests.a,$(filter-out $(not_in_library),$(call in_tree,tests/lib/*.c)))

# Each folder of tests/unit/GROUP is one program, FOLDER/test. It links only GROUP and the groups below.
unit_tests := $(if $(have_check),$(addsuffix test,$(sort $(dir \
	$(call in_tree,tests/unit/*/*.c tests/unit/*/*/*.c tests/unit/*/*/*/*.c)))))
small_store_test = tests/unit/data/store/small/test
consensus_test = tests/unit/cluster/consensus/test
$(foreach test,$(filter-out $(small_store_test) $(consensus_test),$(unit_tests)), \
	$(call program,$(test),$(dir $(test))*.c,$($(word 3,$(subst /, ,$(test)))_archives)))
ifdef have_check
$(call program,$(small_store_test),$(dir $(small_store_test))*.c tests/lib/store_look.c,$(small_archives),-small)
$(call program,$(consensus_test),$(dir $(consensus_test))*.c tests/lib/consensus_look.c,$(switches_archives),-switches)
$(call link,tests/unit/server/clients/stream/test,tests/unit/server/clients/stubs.c)
$(unit_tests): LIBS += $(CHECK_LIBS)
endif

# With --enable-fuzz each fuzz_NAME.c is a fuzzer. Without, it is a test that replays corpus/NAME.
fuzzers := $(basename $(call in_tree,tests/fuzz/fuzz_*.c))
$(foreach fuzzer,$(fuzzers),$(call program,$(fuzzer),$(fuzzer).c $(if $(FUZZ_LDFLAGS),,tests/fuzz/replay.c),$(src_copse_LDADD)))
$(call link,tests/fuzz/fuzz_http,tests/fuzz/http_*.c tests/unit/api/fake_engine.c)
$(call link,tests/fuzz/fuzz_nodes,tests/unit/client/tree/node_twin.c)
$(foreach name,paths request,$(call link,tests/fuzz/fuzz_$(name),tests/unit/api/fake_*.c))
$(foreach name,command txn,$(call link,tests/fuzz/fuzz_$(name),tests/fuzz/sample_member.c))
$(foreach name,command txn load recent,$(call link,tests/fuzz/fuzz_$(name),tests/fuzz/past_checks.c))
$(foreach name,gitignore modes,$(call link,tests/fuzz/fuzz_$(name),tests/fuzz/checkout.c))
$(fuzzers): AM_LDFLAGS += $(FUZZ_LDFLAGS)

# The store beside naive twins, with its usual pages and with small ones.
twin = tests/model/blocks.c tests/model/twin.c tests/lib/store_look.c
$(call program,tests/model/model_store,tests/model/model_store.c $(twin),$(data_archives))
$(call program,tests/model/model_store_narrow,tests/model/model_store.c $(twin),$(small_archives),-small)
$(call program,tests/model/model_txn,tests/model/model_txn.c $(twin),$(small_archives),-small)
$(call program,tests/model/stress_store,tests/model/stress_store.c tests/lib/store_look.c,$(small_archives),-small)
$(call program,tests/model/model_history,tests/model/model_history.c tests/lib/replica.c $(twin), \
	src/libstore_small.a $(cluster_archives),-small)
# All of the small store, or the codec would pull in parts of the usual one.
tests/model/model_history: AM_LDFLAGS += -Wl,--whole-archive,src/libstore_small.a,--no-whole-archive

# A whole member on fault files: power, process and disk fail in every way.
$(call program,tests/matrix/matrix,tests/matrix/*.c,$(cluster_archives))
tests/matrix/matrix: AM_LDFLAGS += -Wl,--wrap=_exit

# The programs above are tests. Those below are run by scripts.
c_tests := $(filter-out $(if $(FUZZ_LDFLAGS),$(fuzzers)),$(programs))

# Clusters on virtual disks, wires and clocks. With --wrap the simulation sees what the parts of a member tell each other.
$(call program,tests/sim/sim_consensus,tests/sim/sim_*.c tests/lib/consensus_look.c,$(switches_archives),-switches)
tests/sim/sim_consensus: AM_LDFLAGS += -Wl,--wrap=raft_step
$(call program,tests/sim/sim_engines,tests/sim/engines*.c,$(server_archives))
tests/sim/sim_engines: LIBS += -lm
tests/sim/sim_engines: AM_LDFLAGS += -Wl,--wrap=_exit,--wrap=rand_u64,--wrap=consensus_new,--wrap=consensus_start \
	-Wl,--wrap=consensus_submit,--wrap=consensus_durable,--wrap=consensus_installed \
	-Wl,--wrap=consensus_receive,--wrap=consensus_transfer,--wrap=hub_restore \
	-Wl,--wrap=consensus_forget,--wrap=consensus_snapshot_owed,--wrap=clock_gettime,--wrap=raise_level_propose \
	-Wl,--wrap=admission_judge,--wrap=member_reports_least_room,--wrap=memory_resident \
	-Wl,--wrap=wal_append,--wrap=render_event,--wrap=cluster_time_now,--wrap=cluster_time_start,--wrap=cluster_time_skip

# The whole program, for many short runs.
$(call program,tests/lib/fork_server,tests/lib/fork_server.c,src/main.$(OBJEXT) $(src_copse_LDADD))
tests/lib/fork_server: AM_LDFLAGS += -Wl,--wrap=main

$(programs):
	$(AM_V_CCLD)$(LINK) $(filter %.$(OBJEXT),$^) $(filter %.a,$+) $(LIBS)

# --- suites -------------------------------------------------------------------------------------

suites = quick slow address thread release release-address release-thread

# All C tests are in the suite address. These are also in the suite slow, and the others in the suite quick.
slow_c_tests = tests/matrix/matrix $(addprefix tests/model/,model_store model_store_narrow model_txn)
# These are also in the suite thread. The others have one thread, or threads that the thread sanitizer sees in other tests.
threaded = tests/model/stress_store tests/fuzz/fuzz_http $(patsubst %,tests/unit/%/test, \
	api base base/memory cluster/engine data/auth data/watch net/httpd net/tls server/clients storage/disk)
# This one is in the suite release-thread, because its large snapshots take long there.
threaded_for_release = tests/unit/server/peer/test
long = tests/matrix/matrix $(patsubst %,tests/unit/%/test,cluster/engine deliver/machine server/clients server/peer storage/disk)

# WORD:TEST for each test and each of its words. A script has its words in its second line, after "# suites:".
script_tree = $(srcdir)
script_words = $(shell cd $(script_tree) && grep -I -d skip --exclude='*~' -n -m 1 '^. suites:' tests/*/* tests/*/*/* | \
	awk -F '[: ]+' '$$2 == 2 { for (i = 5; i <= NF; i++) print $$i ":" $$1 }')
test_words = $(eval test_words := $(script_words) $(addprefix quick:,$(filter-out $(slow_c_tests),$(c_tests))) \
	$(addprefix slow:,$(slow_c_tests)) $(addprefix address:,$(c_tests)) \
	$(addprefix thread:,$(filter $(c_tests),$(threaded))) $(addprefix release-thread:,$(filter $(c_tests),$(threaded_for_release))) \
	$(addprefix long:,$(long)))$(test_words)
# $(call tests_with,WORDS): the tests that have one of these words.
tests_with = $(sort $(foreach word,$1,$(patsubst $(word):%,%,$(filter $(word):%,$(test_words)))))
misspelt = $(strip $(filter-out $(addsuffix :%,$(suites) none long),$(test_words)) $(filter-out $(suites) all,$(or $(SUITE),SUITE=)) \
	$(if $(have_check),$(filter-out $(programs),$(slow_c_tests) $(threaded) $(threaded_for_release) $(long))))

tests_all = $(call tests_with,$(if $(sanitizer),$(sanitizer) release-$(sanitizer),$(suites)))
selected = $(if $(misspelt),$(error there is no such suite or program: $(misspelt). The suites are: $(suites))) \
	$(if $(filter all,$(SUITE)),$(tests_all),$(filter $(call tests_with,$(SUITE)),$(tests_all)))
# The long tests start first, so that none is left to run alone. The other C tests are the shortest.
TESTS = $(filter $(call tests_with,long),$(selected)) $(filter-out $(call tests_with,long) $(c_tests),$(selected)) \
	$(filter-out $(call tests_with,long),$(filter $(c_tests),$(selected)))

check-TESTS recheck: $(if $(filter thread,$(sanitizer)),$(filter $(c_tests),$(threaded) $(threaded_for_release)),$(programs))
# $(call launcher,TEST): what starts that test. With it, the assertions of a Python script show their values.
launcher = $(if $(filter %.py,$1),'$(abs_top_srcdir)/tests/launch')
# Automake has this rule only for names that end with .test.
run_test = p='tests/$*'; $(am__check_pre) $(LOG_DRIVER) --test-name "$$f" --log-file $@ --trs-file $(@:.log=.trs) \
	$(am__common_driver_flags) $(AM_LOG_DRIVER_FLAGS) -- $(call launcher,$*) "$$tst" $(AM_TESTS_FD_REDIRECT)
tests/%.log: tests/%
	@$(run_test)
# The programs are built by now. If their logs depended on them, make would look at them again, and meanwhile start every
# script. The long C tests would then come last.
$(c_tests:=.log): tests/%.log:
	@$(run_test)

CLEANFILES += $(programs) tests/libtests.a
dist_check_SCRIPTS = $(filter-out $(c_tests),$(call tests_with,$(suites) none))
EXTRA_DIST += $(dist_check_SCRIPTS) \
	$(filter-out tests/released/%,$(call in_tree,$(foreach end,[ch] py sh json jsonl dict,$(test_folders:=*.$(end))))) \
	tests/fuzz/corpus tests/system/admin/etcd tests/system/pull/released tests/system/upgrade/released
