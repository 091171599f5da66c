# how pull reads its inputs, also from servers that fail
dist_check_SCRIPTS += %D%/inputs.py %D%/names.py %D%/one_push.py %D%/outages.py
SINGLE_THREADED_TESTS += %D%/inputs.py %D%/names.py %D%/outages.py
PLAIN_TESTS += %D%/one_push.py
EXTRA_DIST += %D%/relay.py
