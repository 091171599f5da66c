# how pull replaces files
dist_check_SCRIPTS += %D%/files.py %D%/in_place.py %D%/turns.py
SINGLE_THREADED_TESTS += %D%/files.py %D%/in_place.py %D%/turns.py
