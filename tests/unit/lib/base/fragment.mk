UNIT_TESTS += %D%/test_base %D%/test_sets %D%/test_textfile %D%/test_unit
