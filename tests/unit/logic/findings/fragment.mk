UNIT_TESTS += %D%/test_findings
