agent_libagent_a_SOURCES += \
	%D%/enabled.c %D%/enabled.h
