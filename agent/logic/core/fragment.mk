agent_libagent_a_SOURCES += \
	%D%/attempt.c %D%/attempt.h \
	%D%/coord.c %D%/coord.h \
	%D%/copy.h \
	%D%/departure.c %D%/departure.h \
	%D%/etcd_version.c %D%/etcd_version.h \
	%D%/failover.c %D%/failover.h \
	%D%/release.c %D%/release.h \
	%D%/handover.c %D%/handover.h \
	%D%/home.c %D%/home.h \
	%D%/leader.c %D%/leader.h \
	%D%/lease.c %D%/lease.h \
	%D%/membership.c %D%/membership.h \
	%D%/outage.c %D%/outage.h \
	%D%/planner.c %D%/planner.h \
	%D%/prng.h \
	%D%/quorum.c %D%/quorum.h \
	%D%/reach_state.h \
	%D%/reach_verdict.c %D%/reach_verdict.h \
	%D%/rekey.c %D%/rekey.h \
	%D%/request.c %D%/request.h \
	%D%/roster.c %D%/roster.h \
	%D%/server_verdict.c %D%/server_verdict.h \
	%D%/sm.c %D%/sm.h \
	%D%/stopping.c %D%/stopping.h \
	%D%/switchover.c %D%/switchover.h \
	%D%/voters.c %D%/voters.h
