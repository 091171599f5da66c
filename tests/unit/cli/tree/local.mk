# unit tests of copytree
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_copytree
SINGLE_THREADED_TESTS += %D%/test_copytree
%C%_test_copytree_SOURCES = \
	%D%/test_copytree.c %D%/test_copytree.h \
	%D%/test_import_plan.c \
	%D%/test_tree_line.c
%C%_test_copytree_LDADD = $(CLI_ARCHIVES) $(CHECK_LIBS)
endif
