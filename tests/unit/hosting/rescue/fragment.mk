UNIT_TESTS += %D%/test_rescue %D%/test_rescue_plan %D%/test_survey
%C%_test_rescue_SOURCES = %D%/test_rescue.c %D%/rescue_world.c %D%/rescue_world.h
