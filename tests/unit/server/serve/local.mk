# unit tests of serve: the option table; of what lies below it, links nothing but tls, proto and base
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_options
SINGLE_THREADED_TESTS += %D%/test_options
%C%_test_options_SOURCES = %D%/test_options.c
%C%_test_options_LDADD = $(SERVER_ARCHIVES) $(CHECK_LIBS)
endif
