UNIT_TESTS += %D%/test_frame %D%/test_json
