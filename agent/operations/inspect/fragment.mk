agent_libagent_a_SOURCES += \
	%D%/command_check.c \
	%D%/command_hardware.c \
	%D%/command_history.c \
	%D%/command_log.c \
	%D%/command_secret.c \
	%D%/command_watch.c \
	%D%/show.c \
	%D%/show_etcd.c %D%/show_etcd.h \
	%D%/show_managers.c %D%/show_managers.h
