# trials on the server
dist_check_SCRIPTS += %D%/old_member.py %D%/routes.py
EXTRA_DIST += %D%/trying.py
SINGLE_THREADED_TESTS += %D%/routes.py
PLAIN_TESTS += %D%/old_member.py
