agent_libagent_a_SOURCES += \
	%D%/installers.c %D%/installers.h \
	%D%/recorder.c %D%/recorder.h
