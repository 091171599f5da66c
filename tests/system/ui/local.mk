# the page at /ui/: its files, and what it does in Debian's Chromium, as /v2/watch; that is skipped where there is none
dist_check_SCRIPTS += %D%/configuration.py %D%/event_source.py %D%/files.py %D%/machines.py %D%/other_sites.py %D%/page.py %D%/trouble.py
PLAIN_TESTS += %D%/configuration.py %D%/event_source.py %D%/files.py %D%/machines.py %D%/other_sites.py %D%/page.py %D%/trouble.py
EXTRA_DIST += %D%/browser.py %D%/tab.py
