/*
 * An intrusive doubly linked list. struct list is both the head and the link; an object embeds one
 * link for each list that it can be on. list_del() makes the link point to itself, so deleting it
 * twice is harmless and list_linked() is reliable.
 */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include "base/macros.h"

struct list {
	struct list *next, *prev;
};

#define LIST_INIT(head)                                                                            \
	{                                                                                          \
		&(head), &(head)                                                                   \
	}

static inline void list_init(struct list *l)
{
	l->next = l->prev = l;
}

static inline bool list_empty(const struct list *l)
{
	return l->next == l;
}

static inline bool list_linked(const struct list *l)
{
	return l->next && l->next != l;
}

static inline void list_add_tail(struct list *head, struct list *l)
{
	l->prev = head->prev;
	l->next = head;
	head->prev->next = l;
	head->prev = l;
}

static inline void list_add(struct list *head, struct list *l)
{
	list_add_tail(head->next, l);
}

static inline void list_del(struct list *l)
{
	if (!l->next)
		return;
	l->prev->next = l->next;
	l->next->prev = l->prev;
	list_init(l);
}

#define list_entry(ptr, type, member) CONTAINER_OF(ptr, type, member)
#define list_first(head, type, member)                                                             \
	(list_empty(head) ? NULL : list_entry((head)->next, type, member))

#define list_foreach(it, head, member)                                                             \
	for ((it) = list_entry((head)->next, typeof(*(it)), member); &(it)->member != (head);      \
		(it) = list_entry((it)->member.next, typeof(*(it)), member))

/* The loop body may delete the current element, but no other. */
#define list_foreach_safe(it, tmp, head, member)                                                   \
	for ((it) = list_entry((head)->next, typeof(*(it)), member),                               \
	    (tmp) = list_entry((it)->member.next, typeof(*(it)), member);                          \
		&(it)->member != (head);                                                           \
		(it) = (tmp), (tmp) = list_entry((tmp)->member.next, typeof(*(it)), member))

#endif
