agent_libagent_a_SOURCES += \
	%D%/wing.c %D%/wing.h
