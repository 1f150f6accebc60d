agent_libagent_a_SOURCES += \
	%D%/agent.c %D%/agent.h \
	%D%/folder.c %D%/folder.h \
	%D%/read_group.c %D%/read_group.h \
	%D%/shutdown.c %D%/shutdown.h \
	%D%/signals.c %D%/signals.h \
	%D%/socket_watch.c %D%/socket_watch.h \
	%D%/trial.c %D%/trial.h
