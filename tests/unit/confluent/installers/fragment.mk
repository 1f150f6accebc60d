UNIT_TESTS += %D%/test_installers
