UNIT_TESTS += %D%/test_share
