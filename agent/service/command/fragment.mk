agent_libagent_a_SOURCES += \
	%D%/await.c %D%/await.h \
	%D%/command.h \
	%D%/command_apikey.c \
	%D%/command_can_stop.c \
	%D%/command_check.c \
	%D%/command_claim.c \
	%D%/command_drain.c \
	%D%/command_dump.c \
	%D%/command_enroll.c \
	%D%/command_hardware.c \
	%D%/command_history.c \
	%D%/command_invitations.c \
	%D%/command_join.c \
	%D%/command_log.c \
	%D%/command_member.c \
	%D%/command_migrate.c \
	%D%/command_nodes.c \
	%D%/command_orders.c \
	%D%/command_plan.c \
	%D%/command_rebalance.c \
	%D%/command_rekey.c \
	%D%/command_rescue.c \
	%D%/command_restore.c \
	%D%/command_secret.c \
	%D%/command_snapshot.c \
	%D%/command_watch.c \
	%D%/command_working.c \
	%D%/commands.c %D%/commands.h \
	%D%/deletion_notes.c %D%/deletion_notes.h \
	%D%/dump_confluent.c %D%/dump_confluent.h \
	%D%/dump_entry.c %D%/dump_entry.h \
	%D%/dump_options.c %D%/dump_options.h \
	%D%/env.h \
	%D%/leave_alone.c %D%/leave_alone.h \
	%D%/leaving.c %D%/leaving.h \
	%D%/order_change.c %D%/order_change.h \
	%D%/rebalance_notes.c %D%/rebalance_notes.h \
	%D%/readiness.c %D%/readiness.h \
	%D%/restore_accounts.c %D%/restore_accounts.h \
	%D%/restore_entry.c %D%/restore_entry.h \
	%D%/restore_keys.c %D%/restore_keys.h \
	%D%/restore_report.c %D%/restore_report.h \
	%D%/restore_snapshot.c %D%/restore_snapshot.h \
	%D%/restore_trial.c %D%/restore_trial.h \
	%D%/row_stream.c %D%/row_stream.h \
	%D%/show.c %D%/show.h \
	%D%/show_etcd.c %D%/show_etcd.h \
	%D%/show_managers.c %D%/show_managers.h \
	%D%/snapshot_contents.c %D%/snapshot_contents.h \
	%D%/snapshot_survey.c %D%/snapshot_survey.h
