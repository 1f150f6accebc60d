agent_libagent_a_SOURCES += \
	%D%/logsink.c %D%/logsink.h \
	%D%/notify.c %D%/notify.h \
	%D%/report.c %D%/report.h
