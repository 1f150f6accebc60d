/*
 * The reasons of failures.
 */
#include "config.h"

#include "core/request.h"

const char *reply_text(const struct reply *reply)
{
	return reply->text ? reply->text : "no usable answer";
}
