UNIT_TESTS += %D%/test_confluent_folder %D%/test_fields %D%/test_frame %D%/test_json
