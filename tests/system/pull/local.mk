# pull, run and rollout
dist_check_SCRIPTS += %D%/crashes.py %D%/health.py %D%/once.py %D%/watch.py
SINGLE_THREADED_TESTS += %D%/once.py %D%/watch.py
# pull has two threads
TESTS += %D%/health.py
PLAIN_TESTS += %D%/crashes.py
EXTRA_DIST += %D%/fail_at_step.c %D%/machine.py
