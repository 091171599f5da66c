# copse render, and the settings file that it shares with pull
dist_check_SCRIPTS += %D%/render.py %D%/settings.py
SINGLE_THREADED_TESTS += %D%/render.py %D%/settings.py
