UNIT_TESTS += %D%/test_attribute_names %D%/test_backup %D%/test_backup_add %D%/test_backup_deployment %D%/test_carryover %D%/test_claim %D%/test_comeback \
	%D%/test_lock %D%/test_lost_change %D%/test_move %D%/test_notes %D%/test_plan %D%/test_standalone %D%/test_undo \
	%D%/test_ways_back
%C%_test_plan_SOURCES = %D%/test_plan.c %D%/test_plan_group.c %D%/test_plan_pieces.c \
	%D%/test_plan_race.c %D%/test_plan_refused.c %D%/test_plan_secrets.c
