cli_libcli_a_SOURCES += \
	%D%/hardware.c \
	%D%/hardware_accounts.c %D%/hardware_accounts.h \
	%D%/hardware_folder.c %D%/hardware_folder.h \
	%D%/hardware_import.c %D%/hardware_import.h \
	%D%/hardware_inherited.c %D%/hardware_inherited.h \
	%D%/hardware_merge.c %D%/hardware_merge.h \
	%D%/hardware_plan.c %D%/hardware_plan.h \
	%D%/hardware_present.c %D%/hardware_present.h \
	%D%/hardware_read.c %D%/hardware_read.h \
	%D%/hardware_return.c %D%/hardware_return.h \
	%D%/hardware_server.c %D%/hardware_server.h \
	%D%/hardware_settings.c %D%/hardware_settings.h \
	%D%/hardware_state.c %D%/hardware_state.h \
	%D%/hardware_steps.c %D%/hardware_steps.h
