UNIT_TESTS += %D%/test_probe
