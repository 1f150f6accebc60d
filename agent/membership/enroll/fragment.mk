agent_libagent_a_SOURCES += \
	%D%/client.c %D%/client.h \
	%D%/hello.c %D%/hello.h \
	%D%/invitation_file.c %D%/invitation_file.h \
	%D%/invitations.c %D%/invitations.h \
	%D%/message.c %D%/message.h \
	%D%/redeem.c %D%/redeem.h \
	%D%/server.c %D%/server.h \
	%D%/sort.c %D%/sort.h
