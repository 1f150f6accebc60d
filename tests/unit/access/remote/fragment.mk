UNIT_TESTS += %D%/test_sockets %D%/test_proxy
