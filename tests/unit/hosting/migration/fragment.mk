UNIT_TESTS += %D%/test_migration
