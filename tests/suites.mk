# suites.mk - the tests of ./bootstrap check: three builds, each compiled and tested beside the others.
#
#   make -j JOBS -f tests/suites.mk BUILD=DIR TALLY=FILE [SUITES]
#
# make shares its JOBS among them. So one suite's compiler and tests fill the pauses of the others, which often wait, and
# no processor is idle before the last tests. BUILD is the plain build; THREAD_WRAPPER, words in front of the thread
# sanitizer's suite; TEST_CFLAGS, for the test programs of the plain build.
run = $(dir $(lastword $(MAKEFILE_LIST)))run-suite

SUITES = address plain thread
all: $(SUITES) lint

lint:
	+@if $(MAKE) -s -C '$(BUILD)' lint >&2; then echo '1 0'; else echo '0 1 make lint'; fi >>'$(TALLY)'

# What the address sanitizer's build does not show as well, or all where there is none. First the program as users get it,
# since TEST_CFLAGS are for the tests alone.
plain:
	+@$(MAKE) -s -C '$(BUILD)' V=1 all >'$(BUILD)/compile.log' 2>&1 || cat '$(BUILD)/compile.log'
	+@$(run) plain '$(BUILD)' '$(TALLY)' 'CFLAGS=$(TEST_CFLAGS)' \
		$(if $(filter address,$(SUITES)),'TESTS=$$(PLAIN_SUITE)' 'check_PROGRAMS=$$(REDUCED_BINARIES)')
address:
	+@$(run) 'address and undefined-behaviour sanitizers' '$(BUILD)/asan' '$(TALLY)'
thread:
	+@$(THREAD_WRAPPER) $(run) 'thread sanitizer' '$(BUILD)/tsan' '$(TALLY)'

.PHONY: all lint $(SUITES)
