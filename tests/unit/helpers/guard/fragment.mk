UNIT_TESTS += %D%/test_client %D%/test_deadline %D%/test_group
