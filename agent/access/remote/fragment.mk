agent_libagent_a_SOURCES += \
	%D%/sockets.c %D%/sockets.h \
	%D%/proxy.c %D%/proxy.h
