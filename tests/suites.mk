# suites.mk - the suites of ./bootstrap check, each compiled and tested beside the others.
#
#   make -j JOBS -f tests/suites.mk BUILD=DIR TALLY=FILE SUITE...
#
# make shares its JOBS among them. So one suite's compiler and tests fill the pauses of the others, which often wait, and
# no processor is idle before the last tests. BUILD is the plain build; THREAD_WRAPPER, words in front of the thread
# sanitizer's suite; TEST_CFLAGS, for the test programs of the plain build.
run = $(dir $(lastword $(MAKEFILE_LIST)))run-suite
# $(call unless_asked,SUITE): where the address sanitizer cannot run, the plain build takes over its suite.
unless_asked = $(filter-out $(MAKECMDGOALS),$1)

quick:
	+@$(run) 'quick tests' '$(BUILD)' '$(TALLY)' 'CFLAGS=$(TEST_CFLAGS)' SUITE=quick
slow:
	+@$(run) 'slow tests' '$(BUILD)' '$(TALLY)' 'CFLAGS=$(TEST_CFLAGS)' 'SUITE=slow $(call unless_asked,address)'
release:
	+@$(run) 'tests for a release' '$(BUILD)' '$(TALLY)' 'CFLAGS=$(TEST_CFLAGS)' 'SUITE=release $(call unless_asked,release-address)'
address release-address:
	+@$(run) 'address and undefined-behaviour sanitizers' '$(BUILD)/asan' '$(TALLY)' SUITE=$@
thread release-thread:
	+@$(THREAD_WRAPPER) $(run) 'thread sanitizer' '$(BUILD)/tsan' '$(TALLY)' SUITE=$@
compatibility:
	+@if $(MAKE) -s -C '$(BUILD)' 'CFLAGS=$(TEST_CFLAGS)' compatibility >&2; then echo '1 0 0'; else echo '0 1 0 make compatibility'; fi >>'$(TALLY)'
lint:
	+@if $(MAKE) -s -C '$(BUILD)' lint >&2; then echo '1 0 0'; else echo '0 1 0 make lint'; fi >>'$(TALLY)'

.PHONY: quick slow release address release-address thread release-thread compatibility lint
