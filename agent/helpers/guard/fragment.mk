agent_libagent_a_SOURCES += \
	%D%/client.c %D%/client.h \
	%D%/deadline.c %D%/deadline.h \
	%D%/group.c %D%/group.h \
	%D%/guard.c %D%/guard.h \
	%D%/message.h
