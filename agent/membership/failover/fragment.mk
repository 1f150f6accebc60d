agent_libagent_a_SOURCES += \
	%D%/bmc_reach.c %D%/bmc_reach.h \
	%D%/env.h \
	%D%/executor.c %D%/executor.h \
	%D%/history_upkeep.c %D%/history_upkeep.h \
	%D%/node_scan.c %D%/node_scan.h \
	%D%/outlook.c %D%/outlook.h \
	%D%/reach_loss.c %D%/reach_loss.h \
	%D%/successor.c %D%/successor.h \
	%D%/summary.c %D%/summary.h \
	%D%/versions.c %D%/versions.h
