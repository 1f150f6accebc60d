agent_libagent_a_SOURCES += \
	%D%/env.h \
	%D%/executor.c %D%/executor.h \
	%D%/node_scan.c %D%/node_scan.h
