cli_libcli_a_SOURCES += \
	%D%/check.c \
	%D%/history.c \
	%D%/show.c \
	%D%/show_attention.c %D%/show_attention.h \
	%D%/status.c \
	%D%/status_screen.c %D%/status_screen.h \
	%D%/watch.c
