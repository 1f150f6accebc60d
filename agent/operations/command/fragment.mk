agent_libagent_a_SOURCES += \
	%D%/await.c %D%/await.h \
	%D%/command.h \
	%D%/command_working.c \
	%D%/commands.c %D%/commands.h \
	%D%/env.h \
	%D%/leave_alone.c %D%/leave_alone.h \
	%D%/order_change.c %D%/order_change.h \
	%D%/row_stream.c %D%/row_stream.h
