agent_libagent_a_SOURCES += \
	%D%/differences.c %D%/differences.h \
	%D%/inspect.c %D%/inspect.h %D%/inspect_private.h \
	%D%/inspect_keys.c %D%/inspect_ports.c %D%/inspect_site.c %D%/inspect_tree.c \
	%D%/inspector.c %D%/inspector.h
