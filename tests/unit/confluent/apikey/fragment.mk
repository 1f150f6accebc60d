UNIT_TESTS += %D%/test_handshake %D%/test_rules
UNIT_TESTS += %D%/test_delays
