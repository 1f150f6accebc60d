agent_libagent_a_SOURCES += \
	%D%/join_listener.c %D%/join_listener.h
