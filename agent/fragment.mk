# The agent. All but main() is in a library, for the commands and the tests; tests/lint/includes.sh keeps its
# folders apart.
noinst_LIBRARIES += agent/libagent.a
agent_libagent_a_SOURCES =
include agent/lib/base/fragment.mk
include agent/lib/wire/fragment.mk
include agent/lib/io/fragment.mk
include agent/lib/log/fragment.mk
include agent/lib/conf/fragment.mk
include agent/lib/trust/fragment.mk
include agent/logic/core/fragment.mk
include agent/logic/noderange/fragment.mk
include agent/logic/expression/fragment.mk
include agent/logic/model/fragment.mk
include agent/logic/plan/fragment.mk
include agent/logic/findings/fragment.mk
include agent/helpers/supervisor/fragment.mk
include agent/helpers/guard/fragment.mk
include agent/helpers/hookrun/fragment.mk
include agent/helpers/bridge/fragment.mk
include agent/storage/etcd/fragment.mk
include agent/storage/store/fragment.mk
include agent/storage/copy/fragment.mk
include agent/storage/record/fragment.mk
include agent/storage/identity/fragment.mk
include agent/storage/write/fragment.mk
include agent/membership/enroll/fragment.mk
include agent/membership/channel/fragment.mk
include agent/membership/member/fragment.mk
include agent/membership/health/fragment.mk
include agent/membership/join/fragment.mk
include agent/membership/failover/fragment.mk
include agent/membership/rekey/fragment.mk
include agent/membership/events/fragment.mk
include agent/hosting/peers/fragment.mk
include agent/hosting/cluster/fragment.mk
include agent/hosting/rescue/fragment.mk
include agent/hosting/migration/fragment.mk
include agent/hosting/local/fragment.mk
include agent/access/api/fragment.mk
include agent/access/database/fragment.mk
include agent/access/accounts/fragment.mk
include agent/access/remote/fragment.mk
include agent/confluent/hardware/fragment.mk
include agent/confluent/follow/fragment.mk
include agent/confluent/barrier/fragment.mk
include agent/confluent/apikey/fragment.mk
include agent/confluent/installers/fragment.mk
include agent/confluent/consolelog/fragment.mk
include agent/confluent/probe/fragment.mk
include agent/confluent/wing/fragment.mk
include agent/monitoring/status/fragment.mk
include agent/monitoring/check/fragment.mk
include agent/monitoring/web/fragment.mk
include agent/operations/command/fragment.mk
include agent/operations/members/fragment.mk
include agent/operations/managers/fragment.mk
include agent/operations/backup/fragment.mk
include agent/operations/inspect/fragment.mk
include agent/app/fragment.mk

AGENT_LIBS = agent/libagent.a $(CURL_LIBS) $(CJSON_LIBS) $(SSL_LIBS) $(CRYPTO_LIBS) $(CRYPT_LIBS) \
	$(CONFIG_LIBS) $(EVENT_LIBS) $(LMDB_LIBS) $(PCRE2_LIBS) $(MSGPACK_LIBS) $(YAML_LIBS) -lpthread

sbin_PROGRAMS += collectived
collectived_SOURCES = agent/app/main.c
collectived_LDADD = $(AGENT_LIBS)
