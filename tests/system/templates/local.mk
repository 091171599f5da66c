# types, layers, templates and secrets
dist_check_SCRIPTS += %D%/decrypt.py %D%/documents.py %D%/jinja.py %D%/services.py %D%/templates.py %D%/variables.py
SINGLE_THREADED_TESTS += %D%/decrypt.py %D%/documents.py %D%/jinja.py %D%/templates.py %D%/variables.py
PLAIN_TESTS += %D%/services.py
EXTRA_DIST += %D%/repository.py
