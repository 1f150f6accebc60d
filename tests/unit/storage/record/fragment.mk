UNIT_TESTS += %D%/test_fork_record %D%/test_record %D%/test_user_secrets
%C%_test_record_SOURCES = %D%/test_record.c %D%/test_etcd_records.c %D%/test_history.c %D%/test_history_changes.c %D%/test_orders.c %D%/test_record.h

PAST_ETCD = tests/unit/storage/record/past_etcd.c tests/unit/storage/record/past_etcd.h
PAST_ETCD_WRAPS = -Wl,--wrap=etcd_range -Wl,--wrap=etcd_commit -Wl,--wrap=etcd_cancel \
	-Wl,--wrap=etcd_txn_get_page
UNIT_TESTS += %D%/test_history_archive
%C%_test_history_archive_SOURCES = %D%/test_history_archive.c $(PAST_ETCD)
%C%_test_history_archive_LDFLAGS = $(AM_LDFLAGS) $(PAST_ETCD_WRAPS)
