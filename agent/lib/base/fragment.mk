agent_libagent_a_SOURCES += \
	%D%/b64.c %D%/b64.h \
	%D%/bitset.c %D%/bitset.h \
	%D%/buf.c %D%/buf.h \
	%D%/err.c %D%/err.h \
	%D%/file.c %D%/file.h \
	%D%/hash.c %D%/hash.h \
	%D%/histogram.h \
	%D%/list.h \
	%D%/log.c %D%/log.h \
	%D%/macros.h \
	%D%/mem.c %D%/mem.h \
	%D%/name.c %D%/name.h \
	%D%/num.c %D%/num.h \
	%D%/owner.c %D%/owner.h \
	%D%/text.c %D%/text.h \
	%D%/textfile.c %D%/textfile.h \
	%D%/unit.c %D%/unit.h \
	%D%/url.c %D%/url.h \
	%D%/usec.h \
	%D%/writes.c %D%/writes.h
