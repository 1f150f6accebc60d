UNIT_TESTS += %D%/test_bmc_names %D%/test_differences
