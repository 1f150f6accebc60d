UNIT_TESTS += %D%/test_permit
UNIT_TESTS += %D%/test_view
