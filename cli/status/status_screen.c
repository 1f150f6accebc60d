#include "config.h"
#include "cli/status/status_screen.h"

#include <stdint.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/commands.h"
#include "cli/frame/wrap.h"

#define RED    "1;31"
#define GREEN  "1;32"
#define YELLOW "1;33"
#define BOLD   "1"

#define SEE_ALL "(collective status --all)"
/* Beside those of the verdict. */
#define FIXED_LINES   4 /* the heading of the table, two empty lines, the prompt */
#define MEMBERS_LEAST 8 /* lines that findings leave to the members */
#define LEVEL_WIDTH   9

enum { MEMBER, ADDRESS, STATE, ETCD, NODES, CONFLUENT, RELEASE, COLUMNS };
/* Members are left out from the last of these. */
enum rank { RANK_LEADER, RANK_FAILED, RANK_UNUSUAL, RANK_VOTER, RANK_OTHER, RANKS };

struct row {
	char cells[COLUMNS][TEXT_PRINTABLE_MAX];
	const char *colours[COLUMNS];
	enum rank rank;
	bool shown, active;
	double nodes;
};

struct printer {
	FILE *out;
	const json *answer;
	const struct status_screen *screen;
};

/* ---- text ---- */

static size_t width_of(const char *text)
{
	return text_count_chars(text, strlen(text));
}

static size_t lines_of(const struct printer *p, size_t width)
{
	return MAX((size_t)1, (width + p->screen->columns - 1) / p->screen->columns);
}

static void print_coloured(const struct printer *p, const char *colour, const char *text)
{
	bool on = colour && p->screen->colour;

	if (on)
		fprintf(p->out, "\033[%sm", colour);
	output_print(p->out, text);
	if (on)
		fputs("\033[0m", p->out);
}

/* ---- the verdict ---- */

/* The length of the text before its first colon outside of parentheses. */
static size_t clause_len(const char *text)
{
	size_t len = 0;

	for (int depth = 0; text[len] && (depth > 0 || !text_starts(text + len, ": ")); len++) {
		if (text[len] == '(')
			depth++;
		else if (text[len] == ')')
			depth--;
	}
	return len;
}

/* True: the first clause only says where it is, as in "mgt1: …" or "2 members (mgt1, mgt2): …". */
static bool begins_with_place(const json *finding)
{
	const char *text = answer_text(finding, "text");
	size_t len = clause_len(text);

	return text[len] && (answer_is_set(finding, "names_first") || len < strcspn(text, " "));
}

/* The summary follows a colon. So where it repeats a finding, the details are left to that finding. The caller frees the
 * result. */
static char *headline(const json *answer)
{
	const char *summary = answer_text(answer, "summary");
	const json *it;

	json_foreach (it, json_at(answer, json_at(answer, "merged") ? "merged" : "findings")) {
		const char *text = answer_text(it, "text");
		const char *rest = text_after(summary, text);
		int len = (int)clause_len(text);

		if (!rest)
			continue;
		if (begins_with_place(it)) {
			const char *what = text + len + strlen(": ");

			return xasprintf(
				"on %.*s, %.*s%s", len, text, (int)clause_len(what), what, rest);
		}
		return xasprintf("%.*s%s", len, text, rest);
	}
	return xstrdup(summary);
}

/* Returns the number of lines. */
static size_t print_verdict(const struct printer *p)
{
	const char *verdict = answer_text(p->answer, "verdict");
	CLEANUP(freep) char *summary = headline(p->answer);
	const char *word = "CRITICAL", *colour = RED;

	if (text_eq(verdict, "ok")) {
		word = "OK";
		colour = GREEN;
	} else if (text_eq(verdict, "degraded")) {
		word = "DEGRADED";
		colour = YELLOW;
	}
	fputs("Collective is ", p->out);
	print_coloured(p, colour, word);
	output_line(p->out, "%s%s", *summary ? ": " : "", summary);
	return lines_of(p, strlen("Collective is : ") + strlen(word) + width_of(summary));
}

/* ---- members ---- */

/* Takes the text. */
static void set_cell(struct row *row, int column, char *text)
{
	text_printable(*text ? text : "-", MAX((size_t)1, strlen(text)), row->cells[column]);
	free(text);
}

/* " 4 min", new; "" if it is not known. */
static char *offline_for(const json *member, double now)
{
	static const struct {
		double below, unit;
		const char *name;
	} units[] = {{60, 1, "s"}, {7200, 60, "min"}, {172800, 3600, "h"}, {1e10, 86400, "d"}};
	double since;

	if (json_number(member, "since", &since, NULL) < 0)
		return xstrdup("");
	for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
		if (now - since < units[i].below)
			return xasprintf(" %ld %s", (long)(MAX(0, now - since) / units[i].unit),
				units[i].name);
	}
	return xstrdup("");
}

static void set_state(const struct printer *p, struct row *row, const json *member)
{
	const char *state = answer_shown(member, "state");
	bool offline = text_eq(state, "offline"), draining = answer_is_set(member, "draining");
	CLEANUP(freep) char *age = offline ? offline_for(member, p->screen->now) : xstrdup("");
	const char *drain = answer_is_set(member, "stop") ? ", holds stop" : ", draining";
	bool silent = !offline && json_at(member, "answers") && !answer_is_set(member, "answers");

	set_cell(row, STATE,
		xasprintf("%s%s%s", state, silent ? " (no answer)" : age, draining ? drain : ""));
	row->active = text_eq(state, "active") || text_eq(state, "leader");
	if (offline || silent) {
		row->colours[STATE] = RED;
		row->rank = RANK_FAILED;
	} else if (draining || !row->active) {
		row->colours[STATE] = YELLOW;
		row->rank = RANK_UNUSUAL;
	} else if (text_eq(state, "leader")) {
		row->colours[STATE] = GREEN;
		row->rank = RANK_LEADER;
	}
}

static void set_etcd(struct row *row, const json *member)
{
	const char *role = answer_text(member, "etcd_role");
	const char *state = answer_text(member, "etcd_state");
	enum rank rank = RANK_VOTER;

	if (!text_eq(role, "voter") && !text_eq(role, "learner")) {
		set_cell(row, ETCD, xstrdup(text_eq(role, "none") ? "" : role));
		return;
	}
	if (text_eq(state, "down")) {
		state = "DOWN";
		row->colours[ETCD] = RED;
		rank = RANK_FAILED;
	} else if (!text_eq(state, "in sync")) {
		row->colours[ETCD] = YELLOW;
		rank = RANK_UNUSUAL;
	}
	set_cell(row, ETCD, xasprintf("%s%s%s", role, *state ? ", " : "", state));
	row->rank = MIN(row->rank, rank);
}

static void fill_row(const struct printer *p, struct row *row, const json *member)
{
	const char *name = answer_shown(member, "name");
	const char *address = answer_text(member, "address");
	const char *etcd = answer_text(member, "etcd_address");
	bool counted = json_number(member, "nodes", &row->nodes, NULL) == 0;
	const json *finding;

	row->rank = RANK_OTHER;
	set_cell(row, MEMBER, xstrdup(name));
	set_cell(row, ADDRESS,
		*etcd && !text_eq(etcd, address) ? xasprintf("%s, etcd %s", address, etcd)
						 : xstrdup(address));
	set_state(p, row, member);
	set_etcd(row, member);
	set_cell(row, NODES, counted ? xasprintf("%.0f", row->nodes) : xstrdup(""));
	set_cell(row, CONFLUENT, xstrdup(answer_text(member, "confluent")));
	set_cell(row, RELEASE, xstrdup(answer_text(member, "version")));
	json_foreach (finding, json_at(p->answer, "findings")) {
		if (text_eq(answer_text(finding, "member"), name) &&
			!answer_is_set(finding, "silenced"))
			row->rank = MIN(row->rank, RANK_UNUSUAL);
	}
}

static void print_row(const struct printer *p, const struct row *row, const size_t widths[COLUMNS])
{
	for (int c = 0; c < COLUMNS; c++) {
		int fill = (int)(widths[c] - width_of(row->cells[c]));

		fprintf(p->out, "%*s", c == NODES ? fill : 0, "");
		print_coloured(p, row->colours[c], row->cells[c]);
		if (c + 1 < COLUMNS)
			fprintf(p->out, "%*s", 2 + (c == NODES ? 0 : fill), "");
	}
	fputc('\n', p->out);
}

static void print_rest(const struct printer *p, const struct row *rows, size_t n)
{
	size_t rest = 0, active = 0;
	double nodes = 0;

	for (size_t i = 0; i < n; i++) {
		rest += !rows[i].shown;
		active += !rows[i].shown && rows[i].active;
		nodes += rows[i].shown ? 0 : rows[i].nodes;
	}
	if (rest)
		output_line(p->out, "and %zu more members: %zu active, %.0f node%s " SEE_ALL, rest,
			active, nodes, nodes >= 1 && nodes < 2 ? "" : "s");
}

/* The rows of the table; the first is the heading. */
struct table {
	struct row *rows;
	size_t n;
	size_t widths[COLUMNS];
	size_t lines; /* that a row takes on the screen */
};

static struct table make_table(const struct printer *p)
{
	static const char *const headings[COLUMNS] = {
		"MEMBER", "ADDRESS", "STATE", "ETCD", "NODES", "CONFLUENT", "VERSION"};
	const json *members = json_at(p->answer, "members"), *it;
	struct table t = {.rows = xcalloc(json_count(members) + 1, sizeof(*t.rows)), .n = 1};
	size_t width = 0;

	json_foreach (it, members)
		fill_row(p, &t.rows[t.n++], it);
	for (int c = 0; c < COLUMNS; c++) {
		set_cell(t.rows, c, xstrdup(headings[c]));
		t.rows->colours[c] = BOLD;
		for (size_t i = 0; i < t.n; i++)
			t.widths[c] = MAX(t.widths[c], width_of(t.rows[i].cells[c]));
		width += t.widths[c] + (c ? 2 : 0);
	}
	t.lines = lines_of(p, width);
	return t;
}

static void print_table(const struct printer *p, const struct table *t, size_t lines)
{
	struct row *members = t->rows + 1;
	size_t n = t->n - 1, room = n;

	if (n * t->lines > lines)
		room = MAX((size_t)1, lines ? (lines - 1) / t->lines : 0);
	for (enum rank rank = 0; rank < RANKS; rank++) {
		for (size_t i = 0; i < n && room; i++) {
			members[i].shown |= members[i].rank == rank;
			room -= members[i].rank == rank;
		}
	}
	fputc('\n', p->out);
	print_row(p, t->rows, t->widths);
	for (size_t i = 0; i < n; i++) {
		if (members[i].shown)
			print_row(p, &members[i], t->widths);
	}
	print_rest(p, members, n);
}

/* ---- the servers of an external etcd ---- */

static int column_width(const json *rows, const char *field, const char *heading)
{
	size_t width = strlen(heading);
	const json *it;

	json_foreach (it, rows)
		width = MAX(width, strlen(answer_text(it, field)));
	return (int)width;
}

static void print_etcd_servers(const struct printer *p, const json *servers)
{
	int names = column_width(servers, "name", "ETCD");
	int urls = column_width(servers, "url", "ADDRESS");
	CLEANUP(freep)
	char *heading = xasprintf("%-*s  %-*s  STATE", names, "ETCD", urls, "ADDRESS");
	const json *it;

	fputc('\n', p->out);
	print_coloured(p, BOLD, heading);
	fputc('\n', p->out);
	json_foreach (it, servers) {
		const char *name = answer_text(it, "name"), *role = answer_text(it, "role");
		const char *state = answer_text(it, "state"), *colour = RED;
		CLEANUP(freep)
		char *start = xasprintf("%-*s  %-*s  %s%s", names, *name ? name : "-", urls,
			answer_text(it, "url"), role, *role ? ", " : "");

		if (text_eq(state, "in sync") || text_eq(state, "usable"))
			colour = NULL;
		else if (text_eq(state, "unknown") || text_eq(state, "behind"))
			colour = YELLOW;
		output_print(p->out, start);
		print_coloured(p, colour, text_eq(state, "down") ? "DOWN" : state);
		fputc('\n', p->out);
	}
}

/* ---- findings ---- */

char *status_screen_finding(const json *finding)
{
	const char *remedy = answer_text(finding, "remedy");

	return xasprintf("%s%s%s [%s]", answer_shown(finding, "text"), *remedy ? ". " : "", remedy,
		answer_shown(finding, "id"));
}

static void print_finding(const struct printer *p, const json *finding, const char *text)
{
	const char *level =
		answer_is_set(finding, "silenced") ? "silenced" : answer_shown(finding, "level");

	print_coloured(p,
		text_eq(level, "critical")  ? RED
		: text_eq(level, "warning") ? YELLOW
					    : NULL,
		level);
	fprintf(p->out, "%*s", LEVEL_WIDTH - (int)MIN(width_of(level), LEVEL_WIDTH - 1), "");
	wrap_print(p->out, text, LEVEL_WIDTH, p->screen->wrap ? p->screen->columns : 0);
}

static size_t finding_lines(const struct printer *p, const char *text)
{
	if (p->screen->wrap)
		return wrap_print(NULL, text, LEVEL_WIDTH, p->screen->columns);
	return lines_of(p, LEVEL_WIDTH + width_of(text));
}

static void print_omitted(const struct printer *p, size_t more, size_t silenced)
{
	const char *plural = more == 1 ? "" : "s", *are = silenced == 1 ? " is" : "s are";

	if (more && silenced)
		output_line(p->out, "and %zu more finding%s; %zu finding%s silenced " SEE_ALL, more,
			plural, silenced, are);
	else if (more)
		output_line(p->out, "and %zu more finding%s " SEE_ALL, more, plural);
	else if (silenced)
		output_line(p->out, "%zu finding%s silenced " SEE_ALL, silenced, are);
}

/* Returns how many lines the findings take if they get `room`; the first, and all critical ones, are shown in any case.
 * print false: only counts. */
static size_t list_findings(const struct printer *p, size_t room, bool print)
{
	size_t lines = 0, more = 0, silenced = 0;
	bool merged = !p->screen->all && json_at(p->answer, "merged");
	const json *it;

	json_foreach (it, json_at(p->answer, merged ? "merged" : "findings")) {
		CLEANUP(freep) char *text = status_screen_finding(it);
		size_t needs = finding_lines(p, text);
		bool ends = !json_next(it) && !silenced; /* no line of counts would follow */
		bool critical = text_eq(answer_text(it, "level"), "critical");

		if (answer_is_set(it, "silenced") && !p->screen->all) {
			silenced++;
		} else if (!critical && (more || (lines && lines + needs + !ends > room))) {
			more++;
		} else {
			lines += needs;
			if (print)
				print_finding(p, it, text);
		}
	}
	if (print)
		print_omitted(p, more, silenced);
	return lines + (more || silenced);
}

static size_t less(size_t a, size_t b)
{
	return a > b ? a - b : 0;
}

void status_screen_print(FILE *out, const json *answer, const struct status_screen *screen)
{
	const struct printer p = {out, answer, screen};
	const struct table table = make_table(&p);
	const json *servers = json_at(answer, "etcd_servers");
	size_t for_servers = json_count(servers) ? json_count(servers) + 2 : 0;
	size_t used = print_verdict(&p) + FIXED_LINES + table.lines - 1 + for_servers;
	size_t room = screen->all ? SIZE_MAX : less(screen->rows, used);
	size_t for_findings = less(room, MIN((table.n - 1) * table.lines, (size_t)MEMBERS_LEAST));
	size_t findings = list_findings(&p, for_findings, false);
	/* If the findings alone overflow the screen, leaving out members does not help. */
	size_t for_members = findings < room ? room - findings : room - for_findings;

	if (table.n > 1)
		print_table(&p, &table, for_members);
	if (for_servers)
		print_etcd_servers(&p, servers);
	if (findings) {
		fputc('\n', out);
		list_findings(&p, for_findings, true);
	}
	free(table.rows);
}
