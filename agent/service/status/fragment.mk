agent_libagent_a_SOURCES += \
	%D%/gather.c %D%/gather.h \
	%D%/gather_etcd.c %D%/gather_members.c %D%/gather_nodes.c %D%/gather_own.c \
	%D%/share.c %D%/share.h \
	%D%/status.c %D%/status.h
