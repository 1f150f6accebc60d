agent_libagent_a_SOURCES += \
	%D%/migration.c %D%/migration.h \
	%D%/migration_fence.c %D%/migration_fence.h \
	%D%/migration_target.c %D%/migration_target.h \
	%D%/transfer.c %D%/transfer.h
