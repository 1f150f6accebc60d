cli_libcli_a_SOURCES += \
	%D%/check.c \
	%D%/history.c \
	%D%/show.c \
	%D%/show_attention.c %D%/show_attention.h \
	%D%/show_hooks.c %D%/show_hooks.h \
	%D%/show_managers.c %D%/show_managers.h \
	%D%/status.c \
	%D%/status_screen.c %D%/status_screen.h \
	%D%/watch.c
