# how pull replaces files
dist_check_SCRIPTS += %D%/files.py %D%/in_place.py %D%/turns.py
SINGLE_THREADED_TESTS += %D%/files.py %D%/in_place.py %D%/turns.py
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_delivery
SINGLE_THREADED_TESTS += %D%/test_delivery
%C%_test_delivery_SOURCES = tests/unit/deliver/destination/test_delivery.c
%C%_test_delivery_LDADD = $(DELIVER_ARCHIVES) $(CHECK_LIBS)
endif
