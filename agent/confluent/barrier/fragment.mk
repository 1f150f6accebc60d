agent_libagent_a_SOURCES += \
	%D%/asker.h \
	%D%/barrier.c %D%/barrier.h \
	%D%/rounds.c %D%/rounds.h \
	%D%/servers.c %D%/servers.h \
	%D%/servers_watch.c %D%/servers_watch.h
