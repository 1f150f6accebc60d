agent_libagent_a_SOURCES += \
	%D%/incidents.c %D%/incidents.h \
	%D%/wing.c %D%/wing.h
