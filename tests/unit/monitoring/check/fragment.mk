UNIT_TESTS += %D%/test_differences
