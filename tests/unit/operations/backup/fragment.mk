UNIT_TESTS += %D%/test_restore_entry %D%/test_undo_choice %D%/test_undo_reader
%C%_test_undo_reader_SOURCES = %D%/test_undo_reader.c $(PAST_ETCD)
%C%_test_undo_reader_LDFLAGS = $(AM_LDFLAGS) $(PAST_ETCD_WRAPS)
