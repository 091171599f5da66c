# what examples/ promises
dist_check_SCRIPTS += %D%/recipes
PLAIN_TESTS += %D%/recipes
# the directory that follows a tree
dist_check_SCRIPTS += %D%/mirror.py
PLAIN_TESTS += %D%/mirror.py
# all of them beside members that are frozen
dist_check_SCRIPTS += %D%/frozen.py
PLAIN_TESTS += %D%/frozen.py
# those that write files, with etcd and an old copse
dist_check_SCRIPTS += %D%/servers.py
PLAIN_TESTS += %D%/servers.py
