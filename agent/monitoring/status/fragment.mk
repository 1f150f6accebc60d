agent_libagent_a_SOURCES += \
	%D%/boot_units.c %D%/boot_units.h \
	%D%/dependency_watch.c %D%/dependency_watch.h \
	%D%/first_access.c %D%/first_access.h \
	%D%/floating_watch.c %D%/floating_watch.h \
	%D%/gather.c %D%/gather.h \
	%D%/gather_casualties.c %D%/gather_etcd.c %D%/gather_members.c %D%/gather_nodes.c %D%/gather_standalone.c \
	%D%/local_files.c %D%/local_files.h \
	%D%/neighbours.c %D%/neighbours.h \
	%D%/next_access.c %D%/next_access.h \
	%D%/next_start.c %D%/next_start.h \
	%D%/parts.h \
	%D%/peer_setups.c %D%/peer_setups.h \
	%D%/share.c %D%/share.h \
	%D%/startup.c %D%/startup.h \
	%D%/status.c %D%/status.h \
	%D%/stop_voters.c %D%/stop_voters.h \
	%D%/survivor.c %D%/survivor.h
