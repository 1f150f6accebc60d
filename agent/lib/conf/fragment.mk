agent_libagent_a_SOURCES += \
	%D%/conf.c %D%/conf.h \
	%D%/option.c %D%/option.h \
	%D%/options.def \
	%D%/print.c \
	%D%/problem.c %D%/problem.h \
	%D%/rules.c %D%/rules.h \
	%D%/scan.c %D%/scan.h \
	%D%/value.c %D%/value.h
