# unit tests of admin
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_admin
SINGLE_THREADED_TESTS += %D%/test_admin
%C%_test_admin_SOURCES = %D%/test_admin.c \
	%D%/test_target.c %D%/test_target.h \
	tests/lib/faultfile.c tests/lib/faultfile.h \
	tests/lib/faultio.c tests/lib/faultio.h
%C%_test_admin_LDADD = $(CLI_ARCHIVES) $(CHECK_LIBS)
endif
