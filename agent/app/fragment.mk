agent_libagent_a_SOURCES += \
	%D%/address_watch.c %D%/address_watch.h \
	%D%/agent.c %D%/agent.h %D%/agent_member.c \
	%D%/agent_etcd.c %D%/agent_etcd.h \
	%D%/agent_migration.c %D%/agent_migration.h \
	%D%/agent_peers.c %D%/agent_peers.h \
	%D%/agent_remote.c %D%/agent_remote.h \
	%D%/migration_check.c %D%/migration_check.h \
	%D%/migration_reach.c %D%/migration_reach.h \
	%D%/read_group.c %D%/read_group.h \
	%D%/rescue_obstacle.c %D%/rescue_obstacle.h \
	%D%/signals.c %D%/signals.h \
	%D%/socket_watch.c %D%/socket_watch.h \
	%D%/states.c %D%/states.h
