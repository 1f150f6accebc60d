agent_libagent_a_SOURCES += \
	%D%/builtin_etcd.c %D%/builtin_etcd.h \
	%D%/env.h \
	%D%/migrator.c %D%/migrator.h \
	%D%/peering.c %D%/peering.h
