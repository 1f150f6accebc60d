UNIT_TESTS += %D%/test_lines %D%/test_merge %D%/test_reader
