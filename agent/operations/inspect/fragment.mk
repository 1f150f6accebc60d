agent_libagent_a_SOURCES += \
	%D%/command_check.c \
	%D%/command_console_log.c \
	%D%/command_hardware.c \
	%D%/command_history.c \
	%D%/command_log.c \
	%D%/command_secret.c \
	%D%/command_status.c \
	%D%/command_watch.c \
	%D%/show.c
