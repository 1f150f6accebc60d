UNIT_TESTS += %D%/test_record
%C%_test_record_SOURCES = %D%/test_record.c %D%/test_etcd_records.c %D%/test_history.c %D%/test_history_changes.c %D%/test_orders.c %D%/test_record.h
