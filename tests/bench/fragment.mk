# Benchmarks; none is a test. BENCH_FLAGS has arguments for the program, such as --help.
EXTRA_DIST += tests/bench/commands.py tests/bench/common.py tests/bench/define.py tests/bench/failover.py \
	tests/bench/figures.py tests/bench/following.py tests/bench/growth.py tests/bench/hardware.py \
	tests/bench/installing.py tests/bench/members.py tests/bench/noderange.py tests/bench/nodes.py \
	tests/bench/own_etcd.py tests/bench/shutdown.py tests/bench/writes.py tests/bench/disturbances.py \
	tests/bench/old_pyghmi.py tests/bench/redfish.py tests/bench/discovery.py tests/bench/preflight.py \
	tests/bench/activities.py tests/bench/clients.py tests/bench/comparison.py tests/bench/faults.py \
	tests/bench/rack_site.py tests/bench/racks.py tests/bench/undo.py tests/bench/cuts.py tests/bench/connections.py \
	tests/bench/busy_undo.py tests/bench/typed.py tests/bench/consoles.py tests/bench/probes.py
EXTRA_PROGRAMS += tests/bench/bench_db tests/bench/bench_noderange
CLEANFILES += bench.md tests/bench/bench_db tests/bench/bench_noderange
tests_bench_bench_db_LDADD = $(AGENT_LIBS)
tests_bench_bench_noderange_LDADD = tests/lib/libtest.a $(AGENT_LIBS)

# The bundled etcd, unless the command line names another.
BUNDLED_ETCD = $(abs_top_srcdir)/build/release-parts/etcd/etcd
BENCH_ETCD = $(if $(filter file,$(origin ETCD)),$(BUNDLED_ETCD),$(ETCD))
BENCH_RUN = COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' ETCD='$(BENCH_ETCD)' \
	CONFLUENT='$(CONFLUENT)' PYTHONDONTWRITEBYTECODE=1 $(PYTHON)

# Each of these runs the program of its name. Those up to bench-installing are the sections of `make bench`.
BENCH_TARGETS = bench-define bench-shutdown bench-failover bench-nodes bench-undo bench-hardware bench-members bench-probes \
	bench-busy-undo bench-cuts bench-connections bench-typed \
	bench-following bench-discovery bench-disturbances bench-racks bench-installing bench-commands bench-growth \
	bench-own-etcd bench-writes
.PHONY: bench bench-preflight bench-db bench-noderange $(BENCH_TARGETS)

# All tables of docs/reference/figures.md, written to bench.md. As root, CONFLUENT=/opt/confluent adds those with a real confluent.
# APICLIENT=PATH lets some nodes of bench-racks run confluent's own apiclient.
bench: bench-preflight collectived collective
	$(BENCH_RUN) $(srcdir)/tests/bench/figures.py --output bench.md $(BENCH_FLAGS); \
		status=$$?; cat bench.md; exit $$status

$(BENCH_TARGETS): bench-preflight collectived collective
	$(BENCH_RUN) $(srcdir)/tests/bench/$$(echo $@ | sed 's/^bench-//; s/-/_/').py $(BENCH_FLAGS)

# A confluent that cannot start would otherwise be noticed after half an hour, as a timeout.
bench-preflight:
	test '$(BENCH_ETCD)' != '$(BUNDLED_ETCD)' || \
		$(SHELL) $(srcdir)/etc/packaging/release/parts.sh '$(abs_top_srcdir)/build/release-parts' etcd
	test -z '$(CONFLUENT)' || $(BENCH_RUN) $(srcdir)/tests/bench/preflight.py

bench-db: tests/bench/bench_db
	tests/bench/bench_db $(BENCH_FLAGS)

bench-noderange: tests/bench/bench_noderange
	$(BENCH_RUN) $(srcdir)/tests/bench/noderange.py tests/bench/bench_noderange
