agent_libagent_a_SOURCES += \
	%D%/env.h \
	%D%/rekey_begin.c %D%/rekey_begin.h \
	%D%/rekey_steps.c %D%/rekey_steps.h \
	%D%/rekeyer.c %D%/rekeyer.h \
	%D%/reseal.c %D%/reseal.h
