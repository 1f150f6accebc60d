agent_libagent_a_SOURCES += \
	%D%/account_rules.c %D%/account_rules.h \
	%D%/candidates.c %D%/candidates.h \
	%D%/db.c %D%/db.h \
	%D%/db_catalog.c %D%/db_catalog.h \
	%D%/db_managed.c \
	%D%/db_noderange.c \
	%D%/db_private.h \
	%D%/db_read.c \
	%D%/db_references.c %D%/db_references.h \
	%D%/db_table.c %D%/db_table.h \
	%D%/db_touched.c \
	%D%/db_value.c \
	%D%/deployment.c %D%/deployment.h \
	%D%/keys.c %D%/keys.def %D%/keys.h \
	%D%/placeholders.h \
	%D%/preview.c %D%/preview.h
