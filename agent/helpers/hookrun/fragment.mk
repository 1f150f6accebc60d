agent_libagent_a_SOURCES += \
	%D%/hooks_relay.c \
	%D%/hooks_runner.c %D%/hooks_runner.h
