# the client as a black box: on a terminal, and against the server built beside it
SINGLE_THREADED_BINARIES += %D%/ctl_only
%C%_ctl_only_SOURCES = %D%/ctl_only.c
%C%_ctl_only_LDADD = $(COMMANDS_ARCHIVES)

# the program for many short runs
SINGLE_THREADED_BINARIES += tests/lib/fork_server
tests_lib_fork_server_SOURCES = src/main.c tests/lib/fork_server.c
tests_lib_fork_server_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=main
tests_lib_fork_server_LDADD = $(src_copse_LDADD)

dist_check_SCRIPTS += %D%/discovery.py %D%/frozen.py %D%/links %D%/lock.py %D%/old_members.py %D%/options.py %D%/replay.py %D%/resume.py %D%/terminal.py %D%/writes.py
PLAIN_TESTS += %D%/options.py
SINGLE_THREADED_TESTS += %D%/discovery.py %D%/frozen.py %D%/links %D%/lock.py %D%/old_members.py %D%/replay.py %D%/resume.py %D%/terminal.py %D%/writes.py
REDUCED_TESTS += %D%/replay.py
EXTRA_DIST += %D%/ctl.jsonl %D%/deviations.json
# programs that lock and exec-watch run
dist_check_SCRIPTS += %D%/programs.py
SINGLE_THREADED_TESTS += %D%/programs.py
# accounts in one command
dist_check_SCRIPTS += %D%/access.py
SINGLE_THREADED_TESTS += %D%/access.py
# copse status
dist_check_SCRIPTS += %D%/status.py
SINGLE_THREADED_TESTS += %D%/status.py
# history and rollback
dist_check_SCRIPTS += %D%/history.py
SINGLE_THREADED_TESTS += %D%/history.py
# where copse does more than etcdctl
dist_check_SCRIPTS += %D%/beyond_etcdctl.py
SINGLE_THREADED_TESTS += %D%/beyond_etcdctl.py
# the Tab key in three shells
dist_check_SCRIPTS += %D%/completion.py
SINGLE_THREADED_TESTS += %D%/completion.py
# ls of many keys; SSL_CERT_FILE and SSL_CERT_DIR
dist_check_SCRIPTS += %D%/long_lists.py %D%/authorities.py
SINGLE_THREADED_TESTS += %D%/long_lists.py %D%/authorities.py
# the cluster of the README
dist_check_SCRIPTS += %D%/three_members.py
PLAIN_TESTS += %D%/three_members.py
