agent_libagent_a_SOURCES += \
	%D%/event.c %D%/event.h \
	%D%/events.c %D%/events.h \
	%D%/hooks.c %D%/hooks.h \
	%D%/hooks_find.c %D%/hooks_find.h \
	%D%/hooks_results.c %D%/hooks_results.h \
	%D%/manager_changes.c %D%/manager_changes.h
