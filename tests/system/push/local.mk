# copse push, against real members
dist_check_SCRIPTS += %D%/checkouts.py %D%/old_member.py %D%/sending.py %D%/sources.py
SINGLE_THREADED_TESTS += %D%/checkouts.py %D%/sending.py %D%/sources.py
PLAIN_TESTS += %D%/old_member.py
