UNIT_TESTS += %D%/test_dependencies %D%/test_findings %D%/test_merge
