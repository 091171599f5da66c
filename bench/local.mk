# `make bench`: copse, etcd where it is installed, and a bare libmicrohttpd, side by side.
# BENCH gives more options, for example BENCH='--quick --only w1,w3'. `make instructions` counts them.
BENCH =
EXTRA_DIST += $(wildcard $(srcdir)/bench/*)

.PHONY: bench instructions
bench: src/copse$(EXEEXT)
	etcd=$$(command -v etcd) || echo 'etcd is not installed: copse alone' >&2; \
	$(srcdir)/bench/bench $${etcd:+--server "etcd=$$etcd --enable-v2"} \
		--server 'copse="$(abs_top_builddir)/src/copse$(EXEEXT)" serve' --limits $(BENCH)

instructions: src/copse$(EXEEXT)
	$(srcdir)/bench/instructions --copse src/copse$(EXEEXT)
