# Figures for the documentation: `make bench` writes bench.md below the build folder. Not a test.
EXTRA_DIST += tests/bench/figures.py tests/bench/scale.py
CLEANFILES += bench.md

# The database in memory, by itself.
EXTRA_PROGRAMS += tests/bench/bench_db
CLEANFILES += tests/bench/bench_db
tests_bench_bench_db_LDADD = $(AGENT_LIBS)

.PHONY: bench
bench: tests/bench/bench_db collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/figures.py $(BENCH_FLAGS) >bench.md.new
	mv bench.md.new bench.md
	@cat bench.md

# What noderanges cost, and ClusterShell's nodeset on the same lists: `make bench-noderange`.
EXTRA_PROGRAMS += tests/bench/bench_noderange
CLEANFILES += tests/bench/bench_noderange
EXTRA_DIST += tests/bench/noderange.py
tests_bench_bench_noderange_LDADD = tests/lib/libtest.a $(AGENT_LIBS)

.PHONY: bench-noderange
bench-noderange: tests/bench/bench_noderange
	PYTHONDONTWRITEBYTECODE=1 $(PYTHON) $(srcdir)/tests/bench/noderange.py \
		tests/bench/bench_noderange

# What a member's death costs its nodes: `make bench-failover` (BENCH_FLAGS=--kills N) takes two minutes.
EXTRA_DIST += tests/bench/failover.py
.PHONY: bench-failover
bench-failover: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/failover.py $(BENCH_FLAGS)

# A loop of single writes through the socket, beside the same through etcd's gateway: `make bench-writes`.
EXTRA_DIST += tests/bench/writes.py
.PHONY: bench-writes
bench-writes: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/writes.py $(BENCH_FLAGS)

# What grows with the database: `make bench-growth` (BENCH_FLAGS='2000 20000' takes other sizes).
EXTRA_DIST += tests/bench/growth.py
.PHONY: bench-growth
bench-growth: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/growth.py $(BENCH_FLAGS)

# What a request for hardware costs when it goes through the agents, and what three members gain: `make bench-hardware`.
EXTRA_DIST += tests/bench/hardware.py
.PHONY: bench-hardware
bench-hardware: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/hardware.py $(BENCH_FLAGS)

# How fast the collective's own etcd begins, grows, and goes on after a loss: `make bench-own-etcd`.
EXTRA_DIST += tests/bench/own_etcd.py
.PHONY: bench-own-etcd
bench-own-etcd: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/own_etcd.py $(BENCH_FLAGS)

# Every command with 200,000 nodes: `make bench-commands` (BENCH_FLAGS='--nodes N') takes up to half an hour.
EXTRA_DIST += tests/bench/commands.py
.PHONY: bench-commands
bench-commands: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/commands.py $(BENCH_FLAGS)

# A real confluent as a follower, beside its own collective mode: `make bench-following CONFLUENT=/opt/confluent`, as root.
EXTRA_DIST += tests/bench/following.py
.PHONY: bench-following
bench-following: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/following.py '$(CONFLUENT)' $(BENCH_FLAGS)

# How long the nodes of a server that shuts down wait: `make bench-shutdown`.
EXTRA_DIST += tests/bench/shutdown.py
.PHONY: bench-shutdown
bench-shutdown: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/shutdown.py $(BENCH_FLAGS)

# What idle members cost: `make bench-members` (BENCH_FLAGS='10 50' takes other sizes) takes three minutes.
EXTRA_DIST += tests/bench/members.py
.PHONY: bench-members
bench-members: collectived collective
	COLLECTIVED='$(abs_builddir)/collectived' COLLECTIVE='$(abs_builddir)/collective' \
		ETCD='$(ETCD)' PYTHONDONTWRITEBYTECODE=1 \
		$(PYTHON) $(srcdir)/tests/bench/members.py $(BENCH_FLAGS)
