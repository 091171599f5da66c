# fuzz tests: with --enable-fuzz each program is a fuzzer (make fuzz); without, it replays tests/fuzz/corpus/NAME in
# make check. One more program fuzz_NAME: its name in FUZZERS, its corpus in FUZZ_CORPORA, its sources, LDFLAGS, LDADD.
FUZZERS += \
	%D%/fuzz_account \
	%D%/fuzz_basic \
	%D%/fuzz_command \
	%D%/fuzz_http \
	%D%/fuzz_etcd \
	%D%/fuzz_frame \
	%D%/fuzz_json \
	%D%/fuzz_keys_parse \
	%D%/fuzz_load \
	%D%/fuzz_push \
	%D%/fuzz_request \
	%D%/fuzz_tree_line \
	%D%/fuzz_txn \
	%D%/fuzz_url
FUZZ_CORPORA = \
	%D%/corpus/account \
	%D%/corpus/basic \
	%D%/corpus/command \
	%D%/corpus/http \
	%D%/corpus/etcd \
	%D%/corpus/frame \
	%D%/corpus/json \
	%D%/corpus/keys_parse \
	%D%/corpus/load \
	%D%/corpus/push \
	%D%/corpus/request \
	%D%/corpus/tree_line \
	%D%/corpus/txn \
	%D%/corpus/url

SINGLE_THREADED_BINARIES += $(FUZZERS)
EXTRA_DIST += $(FUZZ_CORPORA) %D%/fuzz_http.dict %D%/fuzz_keys_parse.dict %D%/fuzz_request.dict
FUZZ_SOURCES = %D%/fuzz.h
if !FUZZ
FUZZ_SOURCES += %D%/replay.c
SINGLE_THREADED_TESTS += $(FUZZERS)
endif
# but for this one
if SANITIZE_THREAD
check_PROGRAMS += %D%/fuzz_http
TESTS += %D%/fuzz_http
endif

%C%_fuzz_account_SOURCES = %D%/fuzz_account.c $(FUZZ_SOURCES)
%C%_fuzz_account_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_account_LDADD = $(API_ARCHIVES)

%C%_fuzz_basic_SOURCES = %D%/fuzz_basic.c $(FUZZ_SOURCES)
%C%_fuzz_basic_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_basic_LDADD = $(DATA_ARCHIVES)

%C%_fuzz_command_SOURCES = %D%/fuzz_command.c $(FUZZ_SOURCES) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_fuzz_command_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_command_LDADD = $(DATA_ARCHIVES)

%C%_fuzz_http_SOURCES = %D%/fuzz_http.c $(FUZZ_SOURCES) \
	%D%/http_engine.c %D%/http_engine.h \
	%D%/http_oracle.c %D%/http_oracle.h \
	tests/unit/api/fake_engine.c tests/unit/api/fake_engine.h \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_fuzz_http_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_http_LDADD = $(SERVER_ARCHIVES)

%C%_fuzz_etcd_SOURCES = %D%/fuzz_etcd.c $(FUZZ_SOURCES) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_fuzz_etcd_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_etcd_LDADD = $(STORAGE_ARCHIVES)

%C%_fuzz_frame_SOURCES = %D%/fuzz_frame.c $(FUZZ_SOURCES)
%C%_fuzz_frame_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_frame_LDADD = $(CLUSTER_ARCHIVES)

%C%_fuzz_json_SOURCES = %D%/fuzz_json.c $(FUZZ_SOURCES)
%C%_fuzz_json_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_json_LDADD = $(BASE_ARCHIVES)

%C%_fuzz_keys_parse_SOURCES = %D%/fuzz_keys_parse.c $(FUZZ_SOURCES)
%C%_fuzz_keys_parse_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_keys_parse_LDADD = $(API_ARCHIVES)

%C%_fuzz_load_SOURCES = %D%/fuzz_load.c $(FUZZ_SOURCES) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_fuzz_load_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_load_LDADD = $(DATA_ARCHIVES)

%C%_fuzz_push_SOURCES = %D%/fuzz_push.c $(FUZZ_SOURCES)
%C%_fuzz_push_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_push_LDADD = $(DELIVER_ARCHIVES)

%C%_fuzz_request_SOURCES = %D%/fuzz_request.c $(FUZZ_SOURCES) \
	tests/unit/api/fake_engine.c tests/unit/api/fake_engine.h \
	tests/unit/api/fake_submit.c \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_fuzz_request_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_request_LDADD = $(API_ARCHIVES)

%C%_fuzz_tree_line_SOURCES = %D%/fuzz_tree_line.c $(FUZZ_SOURCES)
%C%_fuzz_tree_line_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_tree_line_LDADD = $(CLIENT_ARCHIVES)

%C%_fuzz_txn_SOURCES = %D%/fuzz_txn.c $(FUZZ_SOURCES)
%C%_fuzz_txn_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_txn_LDADD = $(API_ARCHIVES)

%C%_fuzz_url_SOURCES = %D%/fuzz_url.c $(FUZZ_SOURCES)
%C%_fuzz_url_LDFLAGS = $(AM_LDFLAGS) $(FUZZ_LDFLAGS)
%C%_fuzz_url_LDADD = $(BASE_ARCHIVES)
