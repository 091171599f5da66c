# a whole member on fault files: power, process and disk fail in every way
SINGLE_THREADED_BINARIES += %D%/matrix
SINGLE_THREADED_TESTS += %D%/matrix
REDUCED_TESTS += %D%/matrix
%C%_matrix_SOURCES = \
	%D%/books.c \
	%D%/gate.c %D%/gate.h \
	%D%/lanes.c %D%/lanes.h \
	%D%/matrix.c %D%/matrix.h \
	%D%/matrix_crashes.c \
	%D%/matrix_failures.c \
	%D%/matrix_full.c \
	%D%/world.c %D%/world.h \
	tests/lib/faultfile.c tests/lib/faultfile.h \
	tests/lib/faultio.c tests/lib/faultio.h
%C%_matrix_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=_exit
%C%_matrix_LDADD = $(CLUSTER_ARCHIVES)

# real processes: kill -9, damaged files, and what is there afterwards; the storage commands
dist_check_SCRIPTS += %D%/damage.py %D%/full.py %D%/recovery.py %D%/storage.py
PLAIN_TESTS += %D%/recovery.py
SINGLE_THREADED_TESTS += %D%/damage.py %D%/full.py %D%/storage.py
REDUCED_TESTS += %D%/damage.py %D%/storage.py

# clusters of real processes: founded, grown, shrunk, moved, lost and restored; tests/unit/cluster/engine and tests/sim show the
# sanitizers how members change
dist_check_SCRIPTS += %D%/members.py %D%/founded_twice.py %D%/histories.py %D%/repair.py
PLAIN_TESTS += %D%/members.py %D%/repair.py
SINGLE_THREADED_TESTS += %D%/founded_twice.py %D%/histories.py

# clusters of real processes under load, and the checker of their histories
dist_check_SCRIPTS += %D%/faults.py tests/lib/test_linear.py
LOAD_TESTS += %D%/faults.py
PLAIN_TESTS += tests/lib/test_linear.py

# transactions and locks while members are killed; faults.py shows the thread sanitizer the same threads
dist_check_SCRIPTS += %D%/txn.py
PLAIN_TESTS += %D%/txn.py

# how new a read is; tests/unit/cluster/engine and tests/sim show the address sanitizer the same code
dist_check_SCRIPTS += %D%/reads.py
LOAD_TESTS += %D%/reads.py

# wall clocks that are set; skipped where there is no libfaketime
dist_check_SCRIPTS += %D%/clocks.py
PLAIN_TESTS += %D%/clocks.py

# clusters of real processes that speak TLS with each other; skipped where there is no openssl. tests/unit/server/peer shows the
# sanitizers the same code
dist_check_SCRIPTS += %D%/tls.py
PLAIN_TESTS += %D%/tls.py

# members that find each other; tests/unit/server/discovery shows the address sanitizer how a token is used
dist_check_SCRIPTS += %D%/discovery.py %D%/discovery_dns.py
SINGLE_THREADED_TESTS += %D%/discovery_dns.py
PLAIN_TESTS += %D%/discovery.py
EXTRA_DIST += %D%/discovery.jsonl

# wrong settings, and another cluster at a member's address
dist_check_SCRIPTS += %D%/setup_mistakes.py %D%/strangers.py
PLAIN_TESTS += %D%/setup_mistakes.py
SINGLE_THREADED_TESTS += %D%/strangers.py

# what passes requests on to members
dist_check_SCRIPTS += %D%/proxy.py %D%/proxy_corpus.py
SINGLE_THREADED_TESTS += %D%/proxy.py
PLAIN_TESTS += %D%/proxy_corpus.py
EXTRA_DIST += %D%/proxy.jsonl

# what was recorded from a single etcd, through a member of a cluster
dist_check_SCRIPTS += %D%/corpora.py
PLAIN_TESTS += %D%/corpora.py

# members of a cluster without room on their disks; skipped where nothing can be mounted
dist_check_SCRIPTS += %D%/filled.py
PLAIN_TESTS += %D%/filled.py

# what a released program wrote, and a cluster that is upgraded from it
dist_check_SCRIPTS += %D%/level.py %D%/mixed_reads.py %D%/released_data.py %D%/upgrade.py
PLAIN_TESTS += %D%/level.py %D%/mixed_reads.py %D%/released_data.py %D%/upgrade.py
EXTRA_DIST += %D%/released

# copies that clients of /v2/watch keep
dist_check_SCRIPTS += %D%/watch.py
LOAD_TESTS += %D%/watch.py
# history over crashes, new members and restores
dist_check_SCRIPTS += %D%/history.py
PLAIN_TESTS += %D%/history.py
# members at their memory limit
dist_check_SCRIPTS += %D%/memory_limit.py
PLAIN_TESTS += %D%/memory_limit.py
# what members know of each other
dist_check_SCRIPTS += %D%/reports.py
PLAIN_TESTS += %D%/reports.py
# files that vanish under a running member, and a disk that hangs
dist_check_SCRIPTS += %D%/vanished.py %D%/hung_disk.py
TESTS += %D%/vanished.py
PLAIN_TESTS += %D%/hung_disk.py
EXTRA_DIST += %D%/hold_syncs.c
# one mistake of an operator, and the advice that mends it
dist_check_SCRIPTS += %D%/mistakes.py
PLAIN_TESTS += %D%/mistakes.py
EXTRA_DIST += %D%/operated.py
