# the order in which pull writes, renames and syncs
dist_check_SCRIPTS += %D%/order.py
PLAIN_TESTS += %D%/order.py
EXTRA_DIST += %D%/note_calls.c
