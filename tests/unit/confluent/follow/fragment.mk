UNIT_TESTS += %D%/test_permit
UNIT_TESTS += %D%/test_view
UNIT_TESTS += %D%/test_follow
%C%_test_follow_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=member_lease_end -Wl,--wrap=member_roster \
	-Wl,--wrap=database_accounts -Wl,--wrap=accounts_uuid -Wl,--wrap=keyring_behind \
	-Wl,--wrap=master_key_new -Wl,--wrap=master_key_free -Wl,--wrap=hello_read \
	-Wl,--wrap=program_set_loading -Wl,--wrap=program_shut_down -Wl,--wrap=member_fence \
	-Wl,--wrap=orders_stop \
	-Wl,--wrap=orders_pause -Wl,--wrap=history_shutdown -Wl,--wrap=guard_kill -Wl,--wrap=kill \
	-Wl,--wrap=servers_watch_is_deploying
