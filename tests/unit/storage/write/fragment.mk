UNIT_TESTS += %D%/test_admission %D%/test_move_log %D%/test_write
%C%_test_write_SOURCES = %D%/test_write.c %D%/test_plan.c %D%/test_plans.c %D%/test_shared.c \
	%D%/test_slot.c %D%/test_values.c %D%/test_write.h
