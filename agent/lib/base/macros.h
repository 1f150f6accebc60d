/*
 * Compile-time helpers: clean-up at the end of a scope, transfer of ownership, containers, format
 * checks.
 */
#ifndef BASE_MACROS_H
#define BASE_MACROS_H

#include <stddef.h>

#define ARRAY_SIZE(a) (sizeof(a) / sizeof((a)[0]))
#define MIN(a, b)     ((a) < (b) ? (a) : (b))
#define MAX(a, b)     ((a) > (b) ? (a) : (b))

#define CONTAINER_OF(ptr, type, member) ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

/* Calls FN(&variable) when the variable goes out of scope. TAKE() prevents it for one that is
 * handed over. */
#define CLEANUP(fn) __attribute__((cleanup(fn)))

/* Returns the value of a pointer variable and sets the variable to NULL. Every transfer of
 * ownership uses it. */
#define TAKE(ptr)                                                                                  \
	__extension__({                                                                            \
		typeof(ptr) take_tmp_ = (ptr);                                                     \
		(ptr) = NULL;                                                                      \
		take_tmp_;                                                                         \
	})

/* Defines FNp(T **) that calls FN(T *), for CLEANUP(). */
#define DEFINE_CLEANUP(type, fn)                                                                   \
	static inline void fn##p(type *p)                                                          \
	{                                                                                          \
		if (*p)                                                                            \
			fn(*p);                                                                    \
	}

#define PRINTF_LIKE(fmt, args) __attribute__((format(printf, fmt, args)))
/* For data that a loop reads some iterations later: loading it from scattered memory takes longer
 * than the work. */
#define PREFETCH(p) __builtin_prefetch(p)
#define AHEAD	    16
#define UNUSED	    __attribute__((unused))

#endif
