UNIT_TESTS += %D%/test_candidates %D%/test_db %D%/test_db_managed %D%/test_db_random %D%/test_db_touched %D%/test_db_values %D%/test_table
