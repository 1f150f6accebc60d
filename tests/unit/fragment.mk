# Unit tests: the folders are those of agent/, each program is a Check suite. What is linked with each of them is
# LDADD; one that has a single source needs no other line than its name.
AM_CPPFLAGS += -DTOP_SRCDIR='"$(abs_top_srcdir)"' $(CHECK_CFLAGS)
LDADD = tests/lib/test_clock.$(OBJEXT) tests/lib/libtest.a cli/libcli.a $(AGENT_LIBS) $(CHECK_LIBS)
UNIT_TESTS =
# First, because they wait for real processes: at the end they would leave the processors idle.
include tests/unit/helpers/supervisor/fragment.mk
include tests/unit/logic/noderange/fragment.mk
include tests/unit/logic/model/fragment.mk
include tests/unit/logic/plan/fragment.mk
include tests/unit/hosting/peers/fragment.mk
include tests/unit/hosting/migration/fragment.mk
include tests/unit/hosting/rescue/fragment.mk
include tests/unit/logic/core/fragment.mk
include tests/unit/logic/findings/fragment.mk
include tests/unit/storage/etcd/fragment.mk
include tests/unit/storage/write/fragment.mk
include tests/unit/storage/copy/fragment.mk
include tests/unit/membership/failover/fragment.mk
include tests/unit/membership/rekey/fragment.mk
include tests/unit/access/api/fragment.mk
include tests/unit/hosting/local/fragment.mk
include tests/unit/lib/base/fragment.mk
include tests/unit/membership/channel/fragment.mk
include tests/unit/cli/fragment.mk
include tests/unit/hosting/cluster/fragment.mk
include tests/unit/operations/backup/fragment.mk
include tests/unit/operations/command/fragment.mk
include tests/unit/lib/conf/fragment.mk
include tests/unit/membership/enroll/fragment.mk
include tests/unit/membership/events/fragment.mk
include tests/unit/logic/expression/fragment.mk
include tests/unit/helpers/guard/fragment.mk
include tests/unit/confluent/hardware/fragment.mk
include tests/unit/storage/identity/fragment.mk
include tests/unit/lib/io/fragment.mk
include tests/unit/lib/log/fragment.mk
include tests/unit/membership/member/fragment.mk
include tests/unit/storage/record/fragment.mk
include tests/unit/access/remote/fragment.mk
include tests/unit/storage/store/fragment.mk
include tests/unit/lib/trust/fragment.mk
include tests/unit/lib/wire/fragment.mk
include tests/unit/helpers/bridge/fragment.mk
include tests/unit/access/accounts/fragment.mk
include tests/unit/confluent/barrier/fragment.mk
include tests/unit/monitoring/web/fragment.mk
include tests/unit/confluent/apikey/fragment.mk
include tests/unit/confluent/installers/fragment.mk
include tests/unit/confluent/consolelog/fragment.mk
include tests/unit/confluent/probe/fragment.mk
include tests/unit/confluent/follow/fragment.mk
include tests/unit/monitoring/check/fragment.mk
include tests/unit/monitoring/status/fragment.mk
check_PROGRAMS += $(UNIT_TESTS)
TESTS += $(UNIT_TESTS)
# Each of these takes ten seconds or more on a busy machine, and is left to `make check-all`.
LONG_UNIT_TESTS = \
	access/remote/test_sockets confluent/hardware/test_feed confluent/hardware/test_session \
	helpers/bridge/test_splice helpers/guard/test_client helpers/supervisor/test_supervisor \
	hosting/cluster/test_controller hosting/cluster/test_host hosting/cluster/test_host_move \
	hosting/migration/test_migration \
	hosting/peers/test_peers hosting/rescue/test_rescue lib/io/test_http lib/trust/test_backup_keys \
	logic/core/test_planner logic/noderange/test_natsort logic/noderange/test_noderange_laws \
	logic/noderange/test_noderange_limits logic/plan/test_plan membership/channel/test_channel \
	membership/enroll/test_fakes membership/enroll/test_hostile membership/failover/test_executor \
	membership/rekey/test_rekeyer storage/etcd/test_hedge storage/etcd/test_real \
	storage/etcd/test_real_cluster storage/etcd/test_real_sync storage/etcd/test_real_tls \
	storage/etcd/test_sync storage/etcd/test_trust storage/etcd/test_watch storage/identity/test_relocate \
	storage/store/test_damage storage/store/test_store storage/write/test_write
