agent_libagent_a_SOURCES += \
	%D%/agent.c %D%/agent.h \
	%D%/agent_member.c %D%/agent_member.h \
	%D%/agent_private.h \
	%D%/agent_remote.c %D%/agent_remote.h \
	%D%/folder.c %D%/folder.h \
	%D%/read_group.c %D%/read_group.h \
	%D%/shutdown.c %D%/shutdown.h \
	%D%/signals.c %D%/signals.h \
	%D%/socket_watch.c %D%/socket_watch.h \
	%D%/states.c %D%/states.h \
	%D%/trial.c %D%/trial.h
