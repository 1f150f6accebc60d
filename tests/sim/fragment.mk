# The simulation of the coordination core: worlds in virtual time, replayed by seed.
check_PROGRAMS += tests/sim/sim_coord
TESTS += tests/sim/sim_coord tests/sim/mutations.sh
EXTRA_DIST += tests/sim/mutations.sh
tests_sim_sim_coord_SOURCES = \
	tests/sim/check.c \
	tests/sim/etcd_model.c tests/sim/etcd_model.h \
	tests/sim/faults.c \
	tests/sim/runner.c tests/sim/runner.h \
	tests/sim/sim_coord.c \
	tests/sim/view.c \
	tests/sim/wire.c \
	tests/sim/world.c tests/sim/world.h
tests_sim_sim_coord_LDADD = $(AGENT_LIBS)

check_PROGRAMS += tests/sim/sim_sync
TESTS += tests/sim/sim_sync
tests_sim_sim_sync_SOURCES = tests/sim/etcd_model.c tests/sim/etcd_model.h tests/sim/sim_sync.c \
	tests/sim/sync_etcd.c tests/sim/sync_world.h
tests_sim_sim_sync_LDADD = $(AGENT_LIBS)

check_PROGRAMS += tests/sim/sim_failover
TESTS += tests/sim/sim_failover
tests_sim_sim_failover_SOURCES = \
	tests/sim/check.c \
	tests/sim/etcd_model.c tests/sim/etcd_model.h \
	tests/sim/failover_admin.c \
	tests/sim/failover_agent.c \
	tests/sim/failover_check.c \
	tests/sim/failover_facts.c \
	tests/sim/failover_slot.c \
	tests/sim/failover_work.c \
	tests/sim/failover_world.h \
	tests/sim/faults.c \
	tests/sim/runner.c tests/sim/runner.h \
	tests/sim/sim_failover.c \
	tests/sim/view.c \
	tests/sim/wire.c \
	tests/sim/world.c tests/sim/world.h
tests_sim_sim_failover_LDADD = $(AGENT_LIBS)

check_PROGRAMS += tests/sim/sim_voters
TESTS += tests/sim/sim_voters
tests_sim_sim_voters_SOURCES = \
	tests/sim/runner.c tests/sim/runner.h \
	tests/sim/sim_voters.c \
	tests/sim/voters_agent.c \
	tests/sim/voters_check.c \
	tests/sim/voters_etcd.c \
	tests/sim/voters_fault.c \
	tests/sim/voters_world.h
tests_sim_sim_voters_LDADD = $(AGENT_LIBS)

check_PROGRAMS += tests/sim/sim_keys
TESTS += tests/sim/sim_keys
tests_sim_sim_keys_SOURCES = tests/sim/runner.c tests/sim/runner.h tests/sim/sim_keys.c \
	tests/sim/keys_etcd.c tests/sim/keys_etcd.h
tests_sim_sim_keys_LDADD = $(AGENT_LIBS)

check_PROGRAMS += tests/sim/sim_recovery
TESTS += tests/sim/sim_recovery
tests_sim_sim_recovery_SOURCES = tests/sim/runner.c tests/sim/runner.h tests/sim/sim_recovery.c
tests_sim_sim_recovery_LDADD = $(AGENT_LIBS)

.PHONY: check-sim
check-sim: tests/sim/sim_coord tests/sim/sim_failover tests/sim/sim_keys tests/sim/sim_recovery \
		tests/sim/sim_sync tests/sim/sim_voters
	tests/sim/sim_coord --seeds 100000
	tests/sim/sim_coord --mutations
	tests/sim/sim_failover --safety --seeds 10000
	tests/sim/sim_failover --liveness --seeds 10000
	tests/sim/sim_failover --mutations
	tests/sim/sim_keys --seeds 20000
	tests/sim/sim_keys --mutations
	tests/sim/sim_recovery --seeds 20000
	tests/sim/sim_recovery --mutations
	tests/sim/sim_sync --seeds 2000
	tests/sim/sim_sync --mutations
	tests/sim/sim_voters --seeds 10000
	tests/sim/sim_voters --mutations
