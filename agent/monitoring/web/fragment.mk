agent_libagent_a_SOURCES += \
	%D%/metrics.c %D%/metrics.h \
	%D%/page.c %D%/page.h \
	%D%/web.c %D%/web.h

# The page is part of the program, as the array web_page_html.
nodist_agent_libagent_a_SOURCES = %D%/page_html.c
EXTRA_DIST += %D%/page.html
CLEANFILES += %D%/page_html.c
%D%/page_html.c: %D%/page.html
	$(AM_V_GEN)$(MKDIR_P) %D% && od -An -v -tu1 $< > $@.bytes && { \
		echo '#include "web/page.h"'; echo 'const unsigned char web_page_html[] = {'; \
		$(SED) 's/[0-9][0-9]*/&,/g' $@.bytes; echo '0};'; } > $@.new && rm $@.bytes && mv $@.new $@
