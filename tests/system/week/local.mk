# the whole job, from the manual alone
dist_check_SCRIPTS += %D%/week.py %D%/soak.py %D%/guide.py %D%/alerts.py
PLAIN_TESTS += %D%/week.py %D%/guide.py %D%/alerts.py
EXTRA_DIST += %D%/application.py %D%/company.py %D%/systemd_guide.py %D%/systemd_machines.py %D%/systemd_upgrade.py

# the routines of the manual in random order: nothing fails, stalls or gives a false alarm
dist_check_SCRIPTS += %D%/routines.py
EXTRA_DIST += %D%/ordinary_day.py %D%/steady_load.py
