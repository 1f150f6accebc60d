agent_libagent_a_SOURCES += \
	%D%/await.c %D%/await.h \
	%D%/command.h \
	%D%/commands.c %D%/commands.h \
	%D%/env.h \
	%D%/installing.c %D%/installing.h \
	%D%/jobs.c %D%/jobs.h \
	%D%/move_advice.c %D%/move_advice.h \
	%D%/order_change.c %D%/order_change.h \
	%D%/roll_call.c %D%/roll_call.h \
	%D%/row_stream.c %D%/row_stream.h
