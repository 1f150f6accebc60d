UNIT_TESTS += %D%/test_dependencies %D%/test_findings %D%/test_holders %D%/test_merge %D%/test_stop_answers
