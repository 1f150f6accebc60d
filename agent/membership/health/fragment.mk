agent_libagent_a_SOURCES += \
	%D%/etcd_members.c %D%/etcd_members.h \
	%D%/health.c %D%/health.h
