agent_libagent_a_SOURCES += \
	%D%/inquiry.c %D%/inquiry.h \
	%D%/rescue.c %D%/rescue.h \
	%D%/rescue_plan.c %D%/rescue_plan.h \
	%D%/survey.c %D%/survey.h
