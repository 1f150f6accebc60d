agent_libagent_a_SOURCES += \
	%D%/follow.c %D%/follow.h \
	%D%/hello.c %D%/hello.h \
	%D%/permit.c %D%/permit.h \
	%D%/pipes.c %D%/pipes.h \
	%D%/view.c %D%/view.h
