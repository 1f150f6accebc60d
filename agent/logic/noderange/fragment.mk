agent_libagent_a_SOURCES += \
	%D%/natsort.c %D%/natsort.h \
	%D%/noderange.c %D%/noderange.h \
	%D%/noderange_atom.c \
	%D%/noderange_compress.c \
	%D%/noderange_digits.c %D%/noderange_digits.h \
	%D%/noderange_eval.h \
	%D%/noderange_filter.c \
	%D%/noderange_fold.c \
	%D%/noderange_lex.c %D%/noderange_lex.h \
	%D%/noderange_list.c %D%/noderange_list.h \
	%D%/noderange_progress.c %D%/noderange_progress.h \
	%D%/noderange_space.c %D%/noderange_space.h \
	%D%/noderange_walk.c %D%/noderange_walk.h \
	%D%/regex.c %D%/regex.h
