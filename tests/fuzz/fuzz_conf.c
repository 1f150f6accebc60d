/*
 * Parses the input as a configuration. If it is valid, conf_dump() must print a file with the same values; if not,
 * there must be problems, in printable text.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conf/conf.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/conf_string.h"
#include "tests/unit/lib/conf/conf_dump.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
const char *__lsan_default_suppressions(void);

/* libconfig leaks the text that it is reading when it finds a syntax error: at most the size of the file, for each
 * reload of a wrong one. */
const char *__lsan_default_suppressions(void)
{
	return "leak:libconfig.so\n";
}

static void no_change(const char *option, const char *was, const char *is, bool at_once, void *arg)
{
	(void)at_once;
	(void)arg;
	fprintf(stderr, "%s: %s became %s\n", option, was, is);
	abort();
}

static void check_refusal(const struct conf_problems *problems)
{
	if (!problems->n)
		abort();
	for (size_t i = 0; i < problems->n; i++)
		for (const char *p = problems->at[i].text; *p; p++)
			if ((unsigned char)*p < 0x20)
				abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct conf_problems problems;
	struct conf *conf = NULL;
	struct conf *again = NULL;
	char *dump = NULL;
	size_t len = 0;
	FILE *out;

	/* file_read() refuses a longer file before it is parsed. */
	if (size > CONF_FILE_MAX)
		return 0;
	if (conf_parse_string(&conf, (const char *)data, size, "input", &problems) < 0) {
		check_refusal(&problems);
		return 0;
	}
	out = open_memstream(&dump, &len);
	if (!out)
		abort();
	conf_dump(conf, out);
	fclose(out);
	if (conf_parse_string(&again, dump, len, "dump", &problems) < 0) {
		conf_problems_print(&problems, stderr);
		abort();
	}
	conf_diff(conf, again, no_change, NULL);
	conf_free(conf);
	conf_free(again);
	free(dump);
	return 0;
}
