# the build's own rules
dist_check_SCRIPTS += %D%/layers %D%/lint %D%/manual %D%/bench %D%/unit %D%/dist %D%/bootstrap %D%/driver %D%/systems
PLAIN_TESTS += %D%/layers %D%/lint %D%/manual %D%/bench %D%/unit %D%/dist %D%/bootstrap %D%/driver %D%/systems
EXTRA_DIST += %D%/standalone.py
