agent_libagent_a_SOURCES += \
	%D%/confluent_folder.c %D%/confluent_folder.h \
	%D%/envelope.c %D%/envelope.h \
	%D%/fields.c %D%/fields.h \
	%D%/frame.c %D%/frame.h \
	%D%/history_sentence.c %D%/history_sentence.h \
	%D%/json.c %D%/json.h \
	%D%/json_text.c %D%/json_lines.h \
	%D%/phase_file.c %D%/phase_file.h \
	%D%/plain.c %D%/plain.h \
	%D%/service_cfg.c %D%/service_cfg.h
