# tests against naive twins, with the usual store and with small pages
model_twin = \
	%D%/blocks.c %D%/blocks.h \
	%D%/twin.c %D%/twin.h

check_PROGRAMS += %D%/stress_store
TESTS += %D%/stress_store
SINGLE_THREADED_BINARIES += %D%/model_store %D%/model_store_narrow %D%/model_txn
SINGLE_THREADED_TESTS += %D%/model_store %D%/model_store_narrow %D%/model_txn
REDUCED_TESTS += %D%/model_store %D%/model_store_narrow %D%/model_txn

%C%_model_store_SOURCES = %D%/model_store.c $(model_twin) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_model_store_LDADD = $(DATA_ARCHIVES)

%C%_model_store_narrow_SOURCES = %D%/model_store.c $(model_twin) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_model_store_narrow_CPPFLAGS = $(AM_CPPFLAGS) $(STORE_SMALL)
%C%_model_store_narrow_LDADD = src/libstore_small.a $(DATA_ARCHIVES)

%C%_model_txn_SOURCES = %D%/model_txn.c $(model_twin) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_model_txn_CPPFLAGS = $(AM_CPPFLAGS) $(STORE_SMALL)
%C%_model_txn_LDADD = src/libstore_small.a $(DATA_ARCHIVES)

%C%_stress_store_SOURCES = %D%/stress_store.c \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_stress_store_CPPFLAGS = $(AM_CPPFLAGS) $(STORE_SMALL)
%C%_stress_store_LDADD = src/libstore_small.a $(DATA_ARCHIVES)

SINGLE_THREADED_BINARIES += %D%/model_history
SINGLE_THREADED_TESTS += %D%/model_history
%C%_model_history_SOURCES = %D%/model_history.c %D%/replica.c %D%/replica.h $(model_twin) \
	tests/lib/store_look.c tests/lib/store_look.h
%C%_model_history_CPPFLAGS = $(AM_CPPFLAGS) $(STORE_SMALL)
# All of the small store, or the codec would pull in parts of the usual one.
%C%_model_history_LDFLAGS = $(AM_LDFLAGS) -Wl,--whole-archive,src/libstore_small.a,--no-whole-archive
%C%_model_history_LDADD = src/libstore_small.a $(CLUSTER_ARCHIVES)
