agent_libagent_a_SOURCES += \
	%D%/pack.c %D%/pack.h \
	%D%/read.c \
	%D%/store.c %D%/store.h
