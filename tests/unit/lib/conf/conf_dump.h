/*
 * Prints a configuration as a file, so that tests can compare it or read it again.
 */
#ifndef TESTS_CONF_DUMP_H
#define TESTS_CONF_DUMP_H

#include <stdio.h>

#include "base/mem.h"
#include "base/text.h"
#include "conf/option.h"

/* Options that the file did not have are comments. */
static inline void conf_dump(const struct conf *conf, FILE *out)
{
	fputs("# collective.conf(5); what is commented out is at its default\n", out);
	for (size_t i = 0; i < CONF_OPTIONS; i++) {
		const struct conf_option *o = &conf_options[i];
		CLEANUP(freep) char *value = option_format(conf, o);

		if (i == 0 || !text_eq(o->section, conf_options[i - 1].section))
			fprintf(out, "%s\n%s:\n{\n", i ? "};\n" : "", o->section);
		fprintf(out, "\t%s%s = %s;\n", conf_given(conf, option_id(o)) ? "" : "#", o->name,
			value);
	}
	fputs("};\n", out);
}

#endif
