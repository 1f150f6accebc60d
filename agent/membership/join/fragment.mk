agent_libagent_a_SOURCES += \
	%D%/join_etcd.c %D%/join_etcd.h \
	%D%/join_listener.c %D%/join_listener.h
