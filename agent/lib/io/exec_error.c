#include "config.h"
#include "io/exec_error.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"

#define FIRST_LINE_MAX 256 /* the kernel reads no more of it */

static size_t read_first_line(const char *path, char line[FIRST_LINE_MAX])
{
	CLEANUP(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? 0 : read(fd, line, FIRST_LINE_MAX - 1);

	line[n > 0 ? n : 0] = '\0';
	return strcspn(line, "\n");
}

const char *exec_error(const char *program, int number, char text[EXEC_ERROR_MAX])
{
	char line[FIRST_LINE_MAX], shown[TEXT_PRINTABLE_MAX];
	size_t len;

	if (number == ENOEXEC)
		return "it is not a program; a script must begin with #! and its interpreter";
	if (number != ENOENT || access(program, F_OK) < 0)
		return strerror(number);
	len = read_first_line(program, line);
	if (len && line[len - 1] == '\r')
		snprintf(text, EXEC_ERROR_MAX,
			"its first line has a Windows line ending: sed -i 's/\\r$//' %s", program);
	else if (len > 2)
		snprintf(text, EXEC_ERROR_MAX, "the interpreter in its #! line does not exist: %s",
			text_printable(line + 2, len - 2, shown));
	else
		snprintf(text, EXEC_ERROR_MAX, "its interpreter does not exist");
	return text;
}
