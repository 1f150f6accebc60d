UNIT_TESTS += %D%/test_log
