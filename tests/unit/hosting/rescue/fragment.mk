UNIT_TESTS += %D%/test_rescue_plan %D%/test_survey
