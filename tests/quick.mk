# quick.mk - which tests `make check` runs.
#
#   make check              the quick tests: all C tests, and the scripts below. With a sanitizer or coverage: all tests
#   make check SUITE=all    all tests
#   make check SUITE=slow   all but the quick tests
#
# The quick tests must end within four minutes on two processors, build included, and touch every feature. A case of
# theirs that needs an old commit or a foreign server is skipped, so its script must also run under a sanitizer.
quick_scripts = \
	$(addprefix tests/sim/,engines.test guards.test) \
	$(addprefix tests/build/,bootstrap dist driver layers manual) \
	tests/lib/test_linear.py \
	$(addprefix tests/system/, \
		admin/etcd_dirs.py \
		$(addprefix api/,auth.py backup.py copies.py counters.py life metrics.py odd_requests.py replay.py settings.py txn.py) \
		$(addprefix cluster/,discovery_dns.py faults.py full.py proxy.py recovery.py released_data.py) \
		$(addprefix ctl/,access.py links options.py replay.py status.py) \
		destination/files.py \
		history/undo.py \
		init/cluster.py \
		$(addprefix pull/,lock.py once.py) \
		push/checkouts.py \
		register/register.py \
		render/render.py \
		rollout/canary.py \
		$(addprefix templates/,decrypt.py jinja.py templates.py variables.py) \
		ui/files.py)

# Not an error while make reads this file: an outdated Makefile must still be able to renew itself.
unknown_scripts = $(filter-out $(dist_check_SCRIPTS),$(quick_scripts))
.PHONY: quick-scripts-exist
check-am: quick-scripts-exist
quick-scripts-exist:
	$(if $(unknown_scripts),$(error tests/quick.mk names a test that does not exist: $(unknown_scripts)))

slow_scripts := $(filter-out $(quick_scripts),$(dist_check_SCRIPTS))
tests_all := $(TESTS)
tests_quick := $(filter-out $(slow_scripts),$(TESTS))
tests_slow := $(filter $(slow_scripts),$(TESTS))
# The other slow tests show nothing here that they do not show under the address sanitizer.
tests_slow_plain := $(filter $(REDUCED_TESTS) $(LOAD_TESTS) $(PLAIN_TESTS),$(tests_slow))
TESTS = $(or $(tests_$(SUITE)),$(error SUITE is quick, slow or all, not $(SUITE)))
