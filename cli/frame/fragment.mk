cli_libcli_a_SOURCES += \
	%D%/ask.c %D%/ask.h \
	%D%/caller.c %D%/caller.h \
	%D%/client.c %D%/client.h \
	%D%/commands.c %D%/commands.h \
	%D%/help.c \
	%D%/output.c %D%/output.h \
	%D%/progress.c %D%/progress.h \
	%D%/rows.c %D%/rows.h \
	%D%/session.c %D%/session.h \
	%D%/this_host.c %D%/this_host.h \
	%D%/value.c %D%/value.h \
	%D%/verb.c %D%/verb.h \
	%D%/wrap.c %D%/wrap.h
