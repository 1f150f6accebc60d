cli_libcli_a_SOURCES += \
	%D%/etcdctl.c \
	%D%/invite.c \
	%D%/join.c \
	%D%/migrate.c \
	%D%/on.c \
	%D%/rescue.c
