agent_libagent_a_SOURCES += \
	%D%/changed_values.c %D%/changed_values.h \
	%D%/command_dump.c \
	%D%/command_restore.c \
	%D%/command_snapshot.c \
	%D%/command_undo.c \
	%D%/dump_entry.c %D%/dump_entry.h \
	%D%/profiles.c %D%/profiles.h \
	%D%/restore_accounts.c %D%/restore_accounts.h \
	%D%/restore_entry.c %D%/restore_entry.h \
	%D%/restore_keys.c %D%/restore_keys.h \
	%D%/restore_lost.c %D%/restore_lost.h \
	%D%/restore_report.c %D%/restore_report.h \
	%D%/restore_snapshot.c %D%/restore_snapshot.h \
	%D%/restore_summary.c %D%/restore_summary.h \
	%D%/restore_trial.c %D%/restore_trial.h \
	%D%/snapshot_contents.c %D%/snapshot_contents.h \
	%D%/undo_accounts.c %D%/undo_accounts.h \
	%D%/undo_choice.c %D%/undo_choice.h \
	%D%/undo_reader.c %D%/undo_reader.h
