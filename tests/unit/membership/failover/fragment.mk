UNIT_TESTS += %D%/test_executor
%C%_test_executor_SOURCES = %D%/test_executor.c %D%/test_executor.h %D%/test_executor_faults.c \
	%D%/test_executor_world.c %D%/test_node_scan.c %D%/test_successor.c
