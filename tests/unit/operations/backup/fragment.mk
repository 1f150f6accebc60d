UNIT_TESTS += %D%/test_restore_entry
