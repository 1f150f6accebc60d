agent_libagent_a_SOURCES += \
	%D%/barrier.c %D%/barrier.h \
	%D%/rounds.c %D%/rounds.h
