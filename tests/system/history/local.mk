# history and undo, from the command line
dist_check_SCRIPTS += %D%/undo.py %D%/messages.py
SINGLE_THREADED_TESTS += %D%/undo.py
PLAIN_TESTS += %D%/messages.py
