agent_libagent_a_SOURCES += \
	%D%/change_filter.c %D%/change_filter.h \
	%D%/etcd_records.c %D%/etcd_records.h \
	%D%/fork_record.c %D%/fork_record.h \
	%D%/history.c %D%/history.h \
	%D%/history_archive.c %D%/history_archive.h \
	%D%/history_entry.c \
	%D%/history_reader.c \
	%D%/keyitem.c %D%/keyitem.h \
	%D%/migration_record.c %D%/migration_record.h \
	%D%/orders.c %D%/orders.h \
	%D%/reach_record.c %D%/reach_record.h \
	%D%/records.c %D%/records.h \
	%D%/rekey_records.c %D%/rekey_records.h \
	%D%/signing.c %D%/signing.h \
	%D%/user_secrets.c %D%/user_secrets.h \
	%D%/view.c %D%/view.h
