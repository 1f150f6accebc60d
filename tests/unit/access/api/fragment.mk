UNIT_TESTS += %D%/test_api %D%/test_peers %D%/test_resources %D%/test_upstream
