UNIT_TESTS += %D%/test_events %D%/test_hooks %D%/test_manager_changes
%C%_test_events_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=member_name -Wl,--wrap=member_roster \
	-Wl,--wrap=member_quorum -Wl,--wrap=member_leads -Wl,--wrap=member_replica \
	-Wl,--wrap=replica_db -Wl,--wrap=replica_revision -Wl,--wrap=replica_age \
	-Wl,--wrap=replica_listen
