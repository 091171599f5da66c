# copse init, the health check of a container, and backups over the network
dist_check_SCRIPTS += %D%/alive.py %D%/backup.py %D%/cluster.py %D%/files.py %D%/machines.py
SINGLE_THREADED_TESTS += %D%/alive.py %D%/backup.py %D%/cluster.py %D%/files.py
PLAIN_TESTS += %D%/machines.py
EXTRA_DIST += %D%/guest.py
