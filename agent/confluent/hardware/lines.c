#include "config.h"
#include "hardware/lines.h"

#include <errno.h>
#include <string.h>

#include "api/file.h"
#include "api/hardware.h"
#include "api/server.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/text.h"

static void line_on_frame(const struct frame *frame, void *arg)
{
	struct line *line = arg;

	if (line->ops)
		line->ops->frame(frame, line->arg);
}

static void line_on_drained(void *arg)
{
	struct line *line = arg;

	if (line->ops && line->ops->drained)
		line->ops->drained(line->arg);
}

static void line_on_closed(int rc, const char *why, void *arg)
{
	struct line *line = arg;

	if (line->ops)
		line->ops->closed(rc, why, line->arg);
	else
		line_free(line);
}

struct lines *lines_new(
	const struct backend_env *env, const struct program_client *client, struct list *all)
{
	struct lines *lines = xcalloc(1, sizeof(*lines));

	lines->env = env;
	lines->client = *client;
	list_init(&lines->all);
	list_add_tail(all, &lines->link);
	return lines;
}

void lines_close(struct lines *lines)
{
	struct line *line;

	while ((line = list_first(&lines->all, struct line, link)))
		line_free(line);
}

void lines_free(struct lines *lines)
{
	lines_close(lines);
	list_del(&lines->link);
	json_free(lines->borrowed);
	free(lines);
}

struct line *lines_take(struct lines *lines, const char *member, enum api_identity identity,
	const struct program_ops *ops, void *arg)
{
	static const struct program_ops line_ops = {
		.frame = line_on_frame, .drained = line_on_drained, .closed = line_on_closed};
	struct program_client client = lines->client;
	struct line *line;

	list_foreach (line, &lines->all, link) {
		if (!line->ops && text_eq(line->member, member) && line->identity == identity) {
			line->ops = ops;
			line->arg = arg;
			return line;
		}
	}
	line = xcalloc(1, sizeof(*line));
	line->lines = lines;
	line->member = xstrdup(member);
	line->ops = ops;
	line->arg = arg;
	line->identity = client.identity = identity;
	line->backend = backend_new(lines->env, member, &client, &line_ops, line);
	list_add_tail(&lines->all, &line->link);
	return line;
}

static int line_send_files(
	struct line *line, const struct api_request *req, const json *message, struct err *err)
{
	const json *parameter;
	int rc = 0;

	/* a user who may only read must not fill the disk of another member */
	if (text_eq(json_text(json_get(message, "operation")), "retrieve"))
		return 0;
	json_foreach (parameter, json_at(message, "parameters")) {
		const char *name = json_text(parameter);
		const struct api_file *file = name ? api_request_file(req, name) : NULL;

		if (file && rc == 0)
			rc = backend_send_file(line->backend, file, err);
	}
	return rc;
}

/* Confluent expands the name again, so its braces are doubled. */
static void line_quote_file(json *parameters, const char *name)
{
	CLEANUP(freep) char *quoted = xcalloc(strlen(name) + 1, 2);

	for (size_t n = 0; *name; name++) {
		if (*name == '{' || *name == '}')
			quoted[n++] = *name;
		quoted[n++] = *name;
	}
	json_replace_str(parameters, "filename", quoted);
}

int line_send(struct line *line, const struct api_request *req,
	const struct api_hardware_part *part, struct err *err)
{
	CLEANUP(json_wipep) json *message = json_clone(api_request_message(req));
	CLEANUP(buf_wipe) struct buf text = BUF_INIT(FRAME_REQUEST_MAX);
	json *parameters = (json *)json_get(message, "parameters");
	int rc;

	if (part->path)
		json_replace_str(message, "path", part->path);
	if (part->file)
		json_replace_str(parameters, "filename", part->file);
	rc = line_send_files(line, req, message, err);
	if (rc < 0)
		return rc;
	if (part->file)
		line_quote_file(parameters, part->file);
	rc = json_print(message, &text);
	if (rc < 0)
		return err_set(err, rc, "the request is too long");
	return backend_send(line->backend, FRAME_JSON, text.data, text.len, err);
}

bool line_is_unreachable(const struct line *line, int rc)
{
	return rc != -EBADF && rc != -EREMOTEIO && !text_eq(line->member, line->lines->env->name);
}

void line_explain(const struct line *line, int rc, const char *why, struct err *ret)
{
	const char *reason =
		line->identity == API_AS_USER ? text_after(why, PROGRAM_NOT_AS_USER) : NULL;

	if (reason)
		err_set(ret, rc,
			"%s can't use this file with your permissions%s. Without them, it reads "
			"only files that your command passes, and saves only to /tmp or /var/tmp",
			line->member, reason);
	else if (rc == -EBADF)
		err_set(ret, rc, "%s", why);
	else if (!line_is_unreachable(line, rc))
		err_set(ret, rc, "%s: %s", line->member, why);
	else
		err_set(ret, rc, "Collective member %s is unreachable (%s)", line->member, why);
}

void line_release(struct line *line)
{
	line->ops = NULL;
	line->kept = true;
	backend_pause(line->backend, false);
}

void line_free(struct line *line)
{
	list_del(&line->link);
	backend_free(line->backend);
	free(line->member);
	free(line);
}
