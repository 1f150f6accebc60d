UNIT_TESTS += %D%/test_permit
