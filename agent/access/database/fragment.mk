agent_libagent_a_SOURCES += \
	%D%/database.c %D%/database.h \
	%D%/own_table.c %D%/own_table.h
