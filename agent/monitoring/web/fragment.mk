agent_libagent_a_SOURCES += \
	%D%/metrics.c %D%/metrics.h \
	%D%/page.c %D%/page.h \
	%D%/web.c %D%/web.h
EXTRA_DIST += %D%/page.html
