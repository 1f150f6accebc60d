agent_libagent_a_SOURCES += \
	%D%/decide.h %D%/decide_confluent.c %D%/decide_etcd.c %D%/decide_members.c %D%/decide_nodes.c \
	%D%/decide_dependencies.c %D%/dependencies.h \
	%D%/facts.h \
	%D%/findings.c %D%/findings.def %D%/findings.h \
	%D%/holders.c %D%/holders.h \
	%D%/legacy.c %D%/legacy.h \
	%D%/merge.c %D%/merge.h \
	%D%/stop_answers.c %D%/stop_answers.h \
	%D%/verdict.c %D%/verdict.h
