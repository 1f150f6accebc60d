agent_libagent_a_SOURCES += \
	%D%/admission.c %D%/admission.h \
	%D%/change.c %D%/change.h \
	%D%/move_log.c %D%/move_log.h \
	%D%/numbers.c %D%/numbers.h \
	%D%/value_encoder.c %D%/value_encoder.h \
	%D%/writer.c %D%/writer.h \
	%D%/writer_slot.c %D%/writer_slot.h
