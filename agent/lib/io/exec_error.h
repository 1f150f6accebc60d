/*
 * Explains why execve() did not run a program, in words that name the remedy.
 */
#ifndef IO_EXEC_ERROR_H
#define IO_EXEC_ERROR_H

#include <stddef.h>

#define EXEC_ERROR_MAX 256

/* Returns the text for errno `number`, in `text` or static. For a script the kernel's errno may be
 * about the interpreter that the first line names: the text then says so. */
const char *exec_error(const char *program, int number, char text[EXEC_ERROR_MAX]);

#endif
