agent_libagent_a_SOURCES += \
	%D%/apikey.c %D%/apikey.h \
	%D%/delays.c %D%/delays.h \
	%D%/grant.c %D%/grant.h \
	%D%/handshake.c %D%/handshake.h \
	%D%/rules.c %D%/rules.h \
	%D%/subnet.c %D%/subnet.h
