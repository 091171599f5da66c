# trials on the server
dist_check_SCRIPTS += %D%/routes.py
EXTRA_DIST += %D%/trying.py
SINGLE_THREADED_TESTS += %D%/routes.py
