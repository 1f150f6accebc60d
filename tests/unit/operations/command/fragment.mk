UNIT_TESTS += %D%/test_command %D%/test_order_change %D%/test_row_stream
%C%_test_command_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=api_request_watch -Wl,--wrap=api_request_error \
	-Wl,--wrap=member_starting -Wl,--wrap=member_settled -Wl,--wrap=member_quorum \
	-Wl,--wrap=member_fence -Wl,--wrap=database_api
%C%_test_order_change_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=member_prefix -Wl,--wrap=member_etcd \
	-Wl,--wrap=member_quorum -Wl,--wrap=member_fence -Wl,--wrap=member_expect \
	-Wl,--wrap=member_name
