UNIT_TESTS += %D%/test_account
