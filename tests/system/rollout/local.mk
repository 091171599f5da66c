# reports, rollout and push --canary
dist_check_SCRIPTS += %D%/bad_days.py %D%/canary.py %D%/change.py %D%/job.py %D%/large.py %D%/locks.py %D%/nginx.py \
	%D%/released.py %D%/reports.py
EXTRA_DIST += %D%/machines.py
SINGLE_THREADED_TESTS += %D%/canary.py %D%/change.py %D%/reports.py
PLAIN_TESTS += %D%/bad_days.py %D%/job.py %D%/large.py %D%/locks.py %D%/nginx.py %D%/released.py
