/*
 * Allocation that cannot fail: when memory runs out, the program aborts, because nothing sensible
 * can be done then. Data that a peer can make large goes into a buf with a limit (base/buf.h), so
 * that "too large" is an error and no abort.
 */
#ifndef BASE_MEM_H
#define BASE_MEM_H

#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include "base/macros.h"

void *xmalloc(size_t size) __attribute__((malloc, returns_nonnull));
void *xcalloc(size_t count, size_t size) __attribute__((malloc, returns_nonnull));
void *xrealloc(void *ptr, size_t count, size_t size) __attribute__((returns_nonnull));
/* Returns the array, which has count elements, with room for one more. For arrays that only grow
 * one by one: their room is the next power of 2. */
static inline void *xgrow(void *array, size_t count, size_t size)
{
	return count & (count - 1) ? array : xrealloc(array, count ? 2 * count : 1, size);
}
char *xstrdup(const char *s) __attribute__((malloc, returns_nonnull));
/* NULL for NULL. */
char *xstrdup_null(const char *s);
char *xstrndup(const char *s, size_t n) __attribute__((malloc, returns_nonnull));
void *xmemdup(const void *p, size_t n) __attribute__((malloc, returns_nonnull));
char *xasprintf(const char *fmt, ...) PRINTF_LIKE(1, 2) __attribute__((malloc, returns_nonnull));
char *xvasprintf(const char *fmt, va_list ap) PRINTF_LIKE(1, 0)
	__attribute__((malloc, returns_nonnull));

/* Overwrites secrets; the compiler does not optimise it away. */
void mem_wipe(void *p, size_t n);
/* Overwrites a NUL-terminated text, then frees it. NULL is fine. */
void secret_free(char *s);
/* The time that the comparison takes depends on n only. */
bool mem_equal_const(const void *a, const void *b, size_t n);

static inline void freep(void *p)
{
	free(*(void **)p);
}

static inline void secret_freep(char **p)
{
	secret_free(*p);
}

#endif
