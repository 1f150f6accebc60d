agent_libagent_a_SOURCES += \
	%D%/env.h \
	%D%/executor.c %D%/executor.h \
	%D%/executor_gone.c \
	%D%/executor_outlook.c \
	%D%/executor_plan.c \
	%D%/executor_private.h \
	%D%/executor_summary.c \
	%D%/executor_txn.c \
	%D%/node_scan.c %D%/node_scan.h
