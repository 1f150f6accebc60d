cli_libcli_a_SOURCES += \
	%D%/backup.c %D%/backup.h \
	%D%/dump.c \
	%D%/dump_files.c %D%/dump_files.h \
	%D%/restore.c \
	%D%/restore_config.c %D%/restore_config.h \
	%D%/restore_copy.c %D%/restore_copy.h \
	%D%/restore_files.c %D%/restore_files.h \
	%D%/restore_groups.c %D%/restore_groups.h \
	%D%/restore_preview.c %D%/restore_preview.h \
	%D%/restore_repair.c %D%/restore_repair.h \
	%D%/restore_upload.c %D%/restore_upload.h \
	%D%/restore_view.c %D%/restore_view.h \
	%D%/snapshot.c %D%/snapshot.h \
	%D%/undo.c
