agent_libagent_a_SOURCES += \
	%D%/database.c %D%/database.h
