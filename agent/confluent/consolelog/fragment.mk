agent_libagent_a_SOURCES += \
	%D%/log_feed.c %D%/log_feed.h \
	%D%/log_folder.c %D%/log_folder.h \
	%D%/log_lines.c %D%/log_lines.h \
	%D%/log_merge.c %D%/log_merge.h \
	%D%/log_reader.c %D%/log_reader.h \
	%D%/log_row.c %D%/log_row.h
