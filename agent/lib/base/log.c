#include "config.h"
#include "base/log.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define LOG_LINE_MAX	 2048
#define LOG_MODULES_MAX	 64 /* more than `collective log` accepts */
#define LOG_MODULE_NAME	 16
#define LOG_LIMIT_PERIOD (60 * USEC_PER_SEC)

static const char *const level_names[] = {
	[LOG_LEVEL_ERROR] = "error",
	[LOG_LEVEL_WARNING] = "warning",
	[LOG_LEVEL_INFO] = "info",
	[LOG_LEVEL_DEBUG] = "debug",
};

static struct {
	enum log_level level;
	struct {
		char name[LOG_MODULE_NAME];
		enum log_level level;
	} modules[LOG_MODULES_MAX];
	size_t n_modules;
	log_sink_fn *sink;
	void *sink_arg;
} logger = {.level = LOG_LEVEL_INFO};

void log_set_sink(log_sink_fn *fn, void *arg)
{
	logger.sink = fn;
	logger.sink_arg = arg;
}

const char *log_level_name(enum log_level level)
{
	return level_names[level];
}

int log_set_level(const char *module, const char *level)
{
	size_t i;
	size_t l;

	for (l = 0; l < ARRAY_SIZE(level_names); l++) {
		if (text_eq(level, level_names[l]))
			break;
	}
	if (l == ARRAY_SIZE(level_names))
		return -EINVAL;
	if (!module || text_eq(module, "all")) {
		logger.level = (enum log_level)l;
		logger.n_modules = 0;
		return 0;
	}
	for (i = 0; i < logger.n_modules; i++) {
		if (text_eq(logger.modules[i].name, module))
			break;
	}
	if (i == LOG_MODULES_MAX || strlen(module) >= LOG_MODULE_NAME)
		return -ENOSPC;
	if (i == logger.n_modules)
		logger.n_modules++;
	snprintf(logger.modules[i].name, sizeof(logger.modules[i].name), "%s", module);
	logger.modules[i].level = (enum log_level)l;
	return 0;
}

static enum log_level log_level_of(const char *module)
{
	for (size_t i = 0; i < logger.n_modules; i++) {
		if (text_eq(logger.modules[i].name, module))
			return logger.modules[i].level;
	}
	return logger.level;
}

bool log_has_level(const char *module, const char *level)
{
	bool all = !module || text_eq(module, "all");

	for (size_t i = 0; all && i < logger.n_modules; i++) {
		if (logger.modules[i].level != logger.level)
			return false;
	}
	return text_eq(level, level_names[all ? logger.level : log_level_of(module)]);
}

void log_line(enum log_level level, const char *module, const char *fmt, ...)
{
	int saved = errno;
	char text[LOG_LINE_MAX];
	va_list ap;

	if (level > log_level_of(module) && !text_eq(module, LOG_AUDIT))
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (logger.sink)
		logger.sink(level, module, text, logger.sink_arg);
	else
		fprintf(stderr, "%s: %s: %s\n", level_names[level], module, text);
	errno = saved;
}

bool log_limit_pass(struct log_limit *limit, usec_t now, unsigned *ret_left_out)
{
	if (now < limit->next) {
		limit->left_out++;
		return false;
	}
	*ret_left_out = limit->left_out;
	limit->left_out = 0;
	limit->next = now + LOG_LIMIT_PERIOD;
	return true;
}
