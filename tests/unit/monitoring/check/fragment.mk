UNIT_TESTS += %D%/test_bmc_names %D%/test_differences %D%/test_web_config
