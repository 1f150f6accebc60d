UNIT_TESTS += %D%/test_damage %D%/test_store
