agent_libagent_a_SOURCES += \
	%D%/health.c %D%/health.h
