# unit tests of ctl
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_ctl
SINGLE_THREADED_TESTS += %D%/test_ctl
%C%_test_ctl_SOURCES = \
	%D%/test_ctl.c %D%/test_ctl.h \
	%D%/test_claims.c \
	%D%/test_endpoints.c \
	%D%/test_go_text.c \
	%D%/test_help.c \
	%D%/test_lock_timing.c \
	%D%/test_opts.c \
	%D%/test_print.c \
	%D%/test_reply.c \
	%D%/test_trial_inputs.c
%C%_test_ctl_LDADD = $(COMMANDS_ARCHIVES) $(CHECK_LIBS)
endif
