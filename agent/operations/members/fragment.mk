agent_libagent_a_SOURCES += \
	%D%/command_can_stop.c \
	%D%/command_enroll.c \
	%D%/command_join.c \
	%D%/command_member.c \
	%D%/command_migrate.c \
	%D%/command_rekey.c \
	%D%/command_rescue.c \
	%D%/deletion_notes.c %D%/deletion_notes.h \
	%D%/leaving.c %D%/leaving.h
