# Each group is one static library of all C files in its folders, so a new file or folder needs no line here.
# GROUP_archives is what a program needs to use a group. A unit test fails to link if its group calls one above it.
base_archives = src/libbase.a
data_archives = src/libdata.a $(base_archives)
storage_archives = src/libstorage.a $(data_archives)
cluster_archives = src/libcluster.a $(storage_archives)
api_archives = src/libapi.a $(cluster_archives)
net_archives = src/libnet.a $(base_archives)
server_archives = src/libserver.a src/libnet.a $(api_archives)
client_archives = src/libclient.a $(base_archives)
cli_archives = src/libcli.a src/libclient.a $(cluster_archives)
deliver_archives = src/libdeliver.a $(client_archives)
service_archives = src/libservice.a src/libcli.a src/libclient.a $(server_archives)
commands_archives = src/libcommands.a src/libdeliver.a $(service_archives)
# A program gets only those that it calls.
LIBS = @LIBS@ -Wl,--as-needed $(MHD_LIBS) $(RAFT_LIBS) $(JANSSON_LIBS) $(CURL_LIBS) $(GNUTLS_LIBS) $(YAML_LIBS) $(CRYPT_LIBS) \
	-lunistring -lresolv

bin_PROGRAMS += src/copse
src_copse_SOURCES = src/main.c
src_copse_LDADD = $(commands_archives)

groups = base data storage cluster api net server client cli deliver service commands
# $(call files_in,FOLDER,PATTERN): the files in src/FOLDER, and in two levels of folders below it.
files_in = $(call in_tree,src/$1/$2 src/$1/*/$2 src/$1/*/*/$2)
EXTRA_DIST += src/README.md $(call files_in,*,*.[ch]) $(call files_in,*,*.def) $(call files_in,*,*.md)

# $(call library,NAME,FOLDER,SUFFIX): src/libNAME.a has an object with that suffix for each C file. It also depends on the
# source folders, so that it loses the object of a removed file.
objects_in = $(patsubst %.c,%$2.$(OBJEXT),$(call files_in,$1,*.c))
folders_in = $(sort $(dir $(call files_in,$1,*.c)))
library = $(eval src/lib$1.a: $(call objects_in,$2,$3) $(addprefix $(srcdir)/,$(call folders_in,$2))) \
	$(eval $(call objects_in,$2,$3): | $(addsuffix .dirstamp,$(call folders_in,$2)))
libraries = $(foreach group,$(groups),$(call library,$(group),$(group))) \
	$(call library,consensus_switches,cluster/consensus,-switches) $(call library,store_small,data/store,-small)
# Automake lets make expand this only as a part of a rule.
.PHONY: $(libraries)
%.a:
	@rm -f $@
	@$(MKDIR_P) $(@D)
	$(AM_V_GEN)$(AR) qcs $@ $(filter %.$(OBJEXT),$^)
%/.dirstamp:
	@$(MKDIR_P) $(@D) && : >$@
CLEANFILES += src/*.a src/*/*.$(OBJEXT) src/*/*/*.$(OBJEXT) src/*/*/*/*.$(OBJEXT)
DISTCLEANFILES = src/*/.dirstamp src/*/*/.dirstamp src/*/*/*/.dirstamp

# For tests that switch single workarounds of libraft off.
switches_archives = src/libconsensus_switches.a $(cluster_archives)
%-switches.$(OBJEXT): %.c
	$(AM_V_CC)$(COMPILE) -DCONSENSUS_SWITCHES -c -o $@ $<

# For tests: small pages, so that they split and merge all the time; low limits; and a hook between the steps of a pin.
# What includes headers of the store needs the same switches.
STORE_SMALL = -DSTORE_FANOUT=4 -DSTORE_PIN_PAUSE -DLIMIT_LEASE_KEYS=5 -DLIMIT_TXN_ANSWER_BYTES=30
small_archives = src/libstore_small.a $(data_archives)
%-small.$(OBJEXT): %.c
	$(AM_V_CC)$(COMPILE) $(STORE_SMALL) -c -o $@ $<

# The page at /ui/, as it is served.
UI_FILES = $(call files_in,api/ui/page,*)
EXTRA_DIST += $(UI_FILES)
src/api/ui/ui.$(OBJEXT): $(UI_FILES)
src/api/ui/ui.$(OBJEXT): AM_CPPFLAGS += -DUI_DIR='"$(srcdir)/src/api/ui/page/"'

# The script that renders Jinja templates.
EXTRA_DIST += src/deliver/templates/jinja.py
src/deliver/templates/jinja.$(OBJEXT): src/deliver/templates/jinja.py
src/deliver/templates/jinja.$(OBJEXT): AM_CPPFLAGS += -DJINJA_SCRIPT='"$(srcdir)/src/deliver/templates/jinja.py"'

# Only the version report knows the commit. Its header is written only when that changes.
src/commit.h: compile-again
	@$(MKDIR_P) src; line="#define COPSE_COMMIT \"`$(srcdir)/tools/print-commit`\""; \
	  test "$$line" = "`cat $@ 2>/dev/null`" || echo "$$line" >$@
src/server/serve/version.$(OBJEXT): src/commit.h
src/server/serve/version.$(OBJEXT): AM_CPPFLAGS += -include src/commit.h
CLEANFILES += src/commit.h
