/*
 * copy_text(): copies a text into an array of fixed size. The copy is always terminated, and cut if
 * it is too long. A NULL source counts as "".
 */
#ifndef CORE_COPY_H
#define CORE_COPY_H

#include <string.h>

static inline void copy_text(char *dst, size_t size, const char *src)
{
	size_t n = src ? strnlen(src, size - 1) : 0;

	if (n)
		memcpy(dst, src, n);
	dst[n] = '\0';
}

#endif
