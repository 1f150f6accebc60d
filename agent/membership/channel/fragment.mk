agent_libagent_a_SOURCES += \
	%D%/channel.c %D%/channel.h \
	%D%/fanout.c %D%/fanout.h \
	%D%/forward.c %D%/forward.h \
	%D%/link.c %D%/link.h \
	%D%/message.c %D%/message.h \
	%D%/subject.c %D%/subject.h
