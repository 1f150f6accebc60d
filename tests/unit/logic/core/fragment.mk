UNIT_TESTS += %D%/test_core %D%/test_departure %D%/test_etcd_version %D%/test_failover %D%/test_handover %D%/test_home %D%/test_outage %D%/test_planner %D%/test_reach_verdict %D%/test_rekey %D%/test_rekey_world %D%/test_release %D%/test_server_verdict %D%/test_stopping %D%/test_voters
%C%_test_core_SOURCES = %D%/test_core.c %D%/test_coord.c %D%/test_core.h %D%/test_leader.c \
	%D%/test_lease.c %D%/test_membership.c %D%/test_rig.c %D%/test_roster.c %D%/test_sm.c \
	%D%/test_start_delay.c %D%/test_tenure.c
%C%_test_failover_SOURCES = %D%/test_failover.c %D%/test_failover.h %D%/test_failover_changes.c \
	%D%/test_failover_rig.c %D%/test_failover_rig.h %D%/test_failover_world.c
%C%_test_planner_SOURCES = %D%/test_planner.c %D%/test_balance.c %D%/test_planner.h \
	%D%/test_planner_laws.c
%C%_test_rekey_world_SOURCES = %D%/test_rekey_world.c %D%/test_rekey_model.c \
	%D%/test_rekey_model.h
