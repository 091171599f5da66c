# data directories that etcd has written
dist_check_SCRIPTS += %D%/etcd_damage.py %D%/etcd_dirs.py %D%/etcd_replaced.py
SINGLE_THREADED_TESTS += %D%/etcd_damage.py %D%/etcd_dirs.py
PLAIN_TESTS += %D%/etcd_replaced.py
EXTRA_DIST += %D%/etcd
# wrong and edited files
dist_check_SCRIPTS += %D%/mistakes.py
SINGLE_THREADED_TESTS += %D%/mistakes.py
# dump of damaged files
dist_check_SCRIPTS += %D%/dump_damage.py
SINGLE_THREADED_TESTS += %D%/dump_damage.py
