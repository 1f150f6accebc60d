agent_libagent_a_SOURCES += \
	%D%/bmc.c %D%/bmc.h \
	%D%/networks.c %D%/networks.h \
	%D%/probe.c %D%/probe.h \
	%D%/prober.c %D%/prober.h \
	%D%/publish.c %D%/publish.h \
	%D%/resolver.c %D%/resolver.h \
	%D%/round.c %D%/round.h
