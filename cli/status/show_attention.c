#include "config.h"
#include "cli/status/show_attention.h"

#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"

/* Exit statuses of monitoring plugins. */
enum { CHECK_OK, CHECK_WARNING, CHECK_CRITICAL };

/* Of the findings with one id, such as offline members, the line for monitoring has only so many, unless they are
 * critical. */
#define SAME_MAX 3

/* True: `show` mentions this problem elsewhere in its output, or it is the usual state while members start, join or are
 * upgraded. An uneven load may be intended, so only `status` and `--check` mention it. */
static bool is_shown_elsewhere(const json *row)
{
	static const char *const shown[] = {"quorum", "removed", "offline", "draining", "paused",
		"no_leader", "unknown", "tolerance", "unreported", "rebalance_due"};

	for (size_t i = 0; i < ARRAY_SIZE(shown); i++) {
		if (text_eq(answer_text(row, "about"), shown[i]))
			return true;
	}
	return false;
}

static bool is_the_note(const json *row, const json *answer)
{
	return text_eq(answer_text(row, "about"), "trouble") &&
	       text_eq(answer_text(row, "member"), answer_text(answer, "name"));
}

#define UNTIL_MAX (DATE_MAX + 8)

static const char *format_until(const json *row, char dst[UNTIL_MAX])
{
	char shown[DATE_MAX];
	double until;

	*dst = '\0';
	if (json_number(row, "until", &until, NULL) == 0 && *format_date(until, true, shown))
		snprintf(dst, UNTIL_MAX, " until %s", shown);
	return dst;
}

static void write_finding(struct output *w, const json *row)
{
	output_text(w, "about", NULL, answer_text(row, "about"));
	output_text(w, "level", NULL, answer_text(row, "level"));
	output_text(w, "text", NULL, answer_text(row, "text"));
	output_text(w, "command", NULL, answer_text(row, "command"));
	output_copy_text(w, row, "member", NULL);
	output_copy_text(w, row, "remedy", NULL);
	output_copy_number(w, row, "until", NULL);
}

void show_attention_write(struct output *w, const json *answer)
{
	if (!json_is_array(json_at(answer, "attention")))
		return;
	output_text(w, "health", NULL, answer_text(answer, "health"));
	output_rows(w, "attention", NULL, json_at(answer, "attention"), write_finding);
}

void show_attention_notes(FILE *err, const json *answer)
{
	char until[UNTIL_MAX];
	const json *row;

	json_foreach (row, json_at(answer, "attention")) {
		if (is_shown_elsewhere(row) || is_the_note(row, answer))
			continue;
		output_line(err, "%s%s (%s)", answer_text(row, "text"), format_until(row, until),
			answer_text(row, "command"));
	}
}

/* Monitoring programs read the text after a '|' as measurements. */
static void print_plain(FILE *out, const char *text)
{
	CLEANUP(freep) char *plain = xstrdup(text);

	for (char *c = plain; *c; c++) {
		if (*c == '|' || *c == '\n' || *c == '\t')
			*c = ' ';
	}
	output_print(out, plain);
}

static void print_members(FILE *out, const json *answer)
{
	const char *leader = answer_text(answer, "leader");
	size_t n = json_count(json_at(answer, "active")) + (*leader != '\0');
	const json *member;

	json_foreach (member, json_at(answer, "members"))
		n += text_eq(answer_text(member, "state"), "active");
	print_plain(out, *leader ? leader : "nobody");
	fprintf(out, " leads, %zu member%s active", n, n == 1 ? " is" : "s are");
}

/* Returns how many of them are silenced. */
static size_t print_findings(FILE *out, const json *rows)
{
	const char *separator = "";
	size_t same = 0, silenced = 0;
	char until[UNTIL_MAX];
	const json *row;

	json_foreach (row, rows) {
		const json *next = json_next(row);

		if (answer_is_set(row, "silenced")) {
			silenced++;
			continue;
		}
		if (text_eq(answer_text(row, "level"), "critical") || ++same <= SAME_MAX) {
			fputs(separator, out);
			print_plain(out, answer_text(row, "text"));
			fputs(format_until(row, until), out);
			separator = "; ";
		}
		if (json_at(next, "id") && !answer_is_set(next, "silenced") &&
			text_eq(answer_text(next, "id"), answer_text(row, "id")))
			continue;
		if (same > SAME_MAX)
			fprintf(out, " (and %zu more like that)", same - SAME_MAX);
		same = 0;
	}
	return silenced;
}

static void print_answer(FILE *out, const json *answer, int status)
{
	const json *rows = json_at(answer, json_at(answer, "findings") ? "findings" : "attention");
	size_t silenced = print_findings(out, rows);

	if (silenced == json_count(rows))
		print_members(out, answer);
	if (status == CHECK_OK && json_at(answer, "redundant") &&
		!answer_is_set(answer, "redundant")) {
		fputs("; ", out);
		print_plain(out, answer_text(answer, "summary"));
	}
	if (silenced)
		fprintf(out, "; %zu finding%s silenced", silenced, silenced == 1 ? " is" : "s are");
}

int show_attention_check(FILE *out, const json *answer, const char *error)
{
	static const char *const words[] = {"OK", "WARNING", "CRITICAL"};
	const char *health = answer_text(answer, "health");
	int status = CHECK_OK;

	if (text_eq(health, "warning"))
		status = CHECK_WARNING;
	if (error || text_eq(health, "critical"))
		status = CHECK_CRITICAL;
	fprintf(out, "COLLECTIVE %s - ", words[status]);
	if (error) {
		print_plain(out, error);
		fputs(client_remedy(error), out);
	} else {
		print_answer(out, answer, status);
	}
	fputc('\n', out);
	return status;
}
