UNIT_TESTS += %D%/test_copy %D%/test_invalid_keys %D%/test_member_tables %D%/test_other_keys
UNIT_TESTS += %D%/test_recovery %D%/test_recovery_core
%C%_test_copy_SOURCES = %D%/test_copy.c %D%/test_copy.h %D%/test_disk.c
