UNIT_TESTS += %D%/test_mirror %D%/test_pack %D%/test_translate %D%/test_writes
