agent_libagent_a_SOURCES += \
	%D%/invalid_keys.c %D%/invalid_keys.h \
	%D%/member_tables.c %D%/member_tables.h \
	%D%/other_keys.c %D%/other_keys.h \
	%D%/recovery.c %D%/recovery.h \
	%D%/recovery_core.c %D%/recovery_core.h \
	%D%/replica.c %D%/replica.h \
	%D%/replica_disk.c %D%/replica_disk.h \
	%D%/saved_cache.c %D%/saved_cache.h
