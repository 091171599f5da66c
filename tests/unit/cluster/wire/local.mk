# unit tests of wire
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_frame
SINGLE_THREADED_TESTS += %D%/test_frame
%C%_test_frame_SOURCES = %D%/frame_samples.c %D%/frame_samples.h %D%/test_frame.c
%C%_test_frame_LDADD = $(CLUSTER_ARCHIVES) $(CHECK_LIBS)
endif
