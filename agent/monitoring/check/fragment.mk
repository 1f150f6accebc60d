agent_libagent_a_SOURCES += \
	%D%/ask.c %D%/ask.h \
	%D%/bmc_names.c %D%/bmc_names.h \
	%D%/boot_image.c %D%/boot_image.h \
	%D%/check.c %D%/check.h \
	%D%/differences.c %D%/differences.h \
	%D%/inspect.c %D%/inspect.h \
	%D%/inspect_boot.c %D%/inspect_keys.c %D%/inspect_ports.c %D%/inspect_site.c \
	%D%/inspect_start.c %D%/inspect_tree.c \
	%D%/inspection.c %D%/inspection.h \
	%D%/inspector.c %D%/inspector.h \
	%D%/name_survey.c %D%/name_survey.h \
	%D%/offers.c %D%/offers.h \
	%D%/pending.c %D%/pending.h \
	%D%/resolver.c %D%/resolver.h \
	%D%/start_watch.c %D%/start_watch.h \
	%D%/survey.c %D%/survey.h \
	%D%/web_config.c %D%/web_config.h
