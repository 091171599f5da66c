# copse register
dist_check_SCRIPTS += %D%/register.py
SINGLE_THREADED_TESTS += %D%/register.py
