UNIT_TESTS += %D%/test_restore_entry %D%/test_undo_choice
