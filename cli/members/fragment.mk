cli_libcli_a_SOURCES += \
	%D%/all.c %D%/all.h \
	%D%/all_discovery.c %D%/all_discovery.h \
	%D%/all_link.c %D%/all_link.h \
	%D%/all_merge.c %D%/all_merge.h \
	%D%/all_path.c %D%/all_path.h \
	%D%/etcdctl.c \
	%D%/invite.c \
	%D%/join.c \
	%D%/migrate.c \
	%D%/on.c \
	%D%/rescue.c
