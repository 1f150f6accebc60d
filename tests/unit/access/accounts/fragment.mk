UNIT_TESTS += %D%/test_account %D%/test_roles
