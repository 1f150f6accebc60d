agent_libagent_a_SOURCES += \
	%D%/cluster_identity.c %D%/cluster_identity.h \
	%D%/core_io.c %D%/core_io.h \
	%D%/etcd_access.c %D%/etcd_access.h \
	%D%/etcdconf.c %D%/etcdconf.h \
	%D%/firewall.c %D%/firewall.h \
	%D%/founder.c %D%/founder.h \
	%D%/joiner.c %D%/joiner.h \
	%D%/last_known.c %D%/last_known.h \
	%D%/member.c %D%/member.h \
	%D%/member_channel.c %D%/member_channel.h \
	%D%/member_log.c %D%/member_log.h \
	%D%/moving.c %D%/moving.h \
	%D%/own_etcd.h \
	%D%/reach.c %D%/reach.h \
	%D%/registry.c %D%/registry.h \
	%D%/renewal.c %D%/renewal.h \
	%D%/state.c %D%/state.h \
	%D%/txn_fence.c %D%/txn_fence.h \
	%D%/watch_dispatch.c %D%/watch_dispatch.h \
	%D%/watch_session.c %D%/watch_session.h
