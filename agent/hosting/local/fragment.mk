agent_libagent_a_SOURCES += \
	%D%/address_watch.c %D%/address_watch.h \
	%D%/builtin_etcd.c %D%/builtin_etcd.h \
	%D%/env.h \
	%D%/migrator.c %D%/migrator.h \
	%D%/own_address.c %D%/own_address.h \
	%D%/peering.c %D%/peering.h
