# pull, run and rollout
dist_check_SCRIPTS += %D%/boot.py %D%/crashes.py %D%/healing.py %D%/health.py %D%/lock.py %D%/released_state.py %D%/once.py %D%/watch.py
SINGLE_THREADED_TESTS += %D%/boot.py %D%/healing.py %D%/once.py %D%/watch.py
# pull has threads
TESTS += %D%/health.py %D%/lock.py
PLAIN_TESTS += %D%/crashes.py %D%/released_state.py
EXTRA_DIST += %D%/fail_at_step.c %D%/machine.py %D%/service.py
