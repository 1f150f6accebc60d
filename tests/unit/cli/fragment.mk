UNIT_TESTS += %D%/test_cli %D%/test_client %D%/test_hardware %D%/test_managers %D%/test_nodes %D%/test_parts \
	%D%/test_client_timeout %D%/test_hardware_merge %D%/test_status %D%/test_target
%C%_test_client_timeout_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=poll
COMPLETION_TESTS = %D%/test_collective_completion.sh %D%/test_nodeattrib_completion.sh
TESTS += $(COMPLETION_TESTS)
EXTRA_DIST += $(COMPLETION_TESTS) %D%/completion.bash
