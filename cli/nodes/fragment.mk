cli_libcli_a_SOURCES += \
	%D%/assign.c %D%/assign.h \
	%D%/attributes.c \
	%D%/change.c \
	%D%/console_log.c \
	%D%/nodeattrib.c \
	%D%/nodes.c \
	%D%/programs.c %D%/programs.h \
	%D%/secret.c \
	%D%/selection.c %D%/selection.h \
	%D%/target.c %D%/target.h \
	%D%/typed.c %D%/typed.h
