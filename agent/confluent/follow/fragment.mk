agent_libagent_a_SOURCES += \
	%D%/failsafe.c %D%/failsafe.h \
	%D%/follow.c %D%/follow.h \
	%D%/hello.c %D%/hello.h \
	%D%/incidents.c %D%/incidents.h \
	%D%/master_key.c %D%/master_key.h \
	%D%/overlap.c %D%/overlap.h \
	%D%/permit.c %D%/permit.h \
	%D%/pipes.c %D%/pipes.h \
	%D%/ssh_key.c %D%/ssh_key.h \
	%D%/verdict.c %D%/verdict.h \
	%D%/view.c %D%/view.h
