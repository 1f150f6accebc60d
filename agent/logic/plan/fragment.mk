agent_libagent_a_SOURCES += \
	%D%/backup.c %D%/backup.h %D%/backup_object.h \
	%D%/backup_deployment.c %D%/backup_deployment.h \
	%D%/backup_edit.c %D%/backup_edit.h \
	%D%/backup_loss.c %D%/backup_loss.h \
	%D%/carryover.c %D%/carryover.h \
	%D%/comeback.c %D%/comeback.h \
	%D%/lost_change.c %D%/lost_change.h \
	%D%/move.c %D%/move.h \
	%D%/plan.c %D%/plan.h \
	%D%/plan_apikey.c %D%/plan_apikey.h \
	%D%/plan_change.c \
	%D%/plan_claim.c \
	%D%/plan_effect.c %D%/plan_effect.h \
	%D%/plan_expressions.c \
	%D%/plan_former.c %D%/plan_former.h \
	%D%/plan_group.c \
	%D%/plan_node_groups.c \
	%D%/plan_copy.c \
	%D%/plan_lock.c \
	%D%/plan_names.c \
	%D%/plan_node.c \
	%D%/plan_notes.c \
	%D%/plan_private.h \
	%D%/plan_record.c %D%/plan_record.h \
	%D%/plan_objects.h \
	%D%/plan_restore.c \
	%D%/plan_seal.c \
	%D%/plan_twins.c \
	%D%/plan_undo.c \
	%D%/plan_unit.c \
	%D%/standalone.c %D%/standalone.h \
	%D%/undo.c %D%/undo.h \
	%D%/undo_decide.c \
	%D%/undo_object.h
