#include "config.h"
#include "cli/frame/wrap.h"

#include <string.h>
#include <sys/ioctl.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/frame/output.h"
#include "cli/frame/verb.h"

#define OPENING	    "('`\""
#define PUNCTUATION ",;:.)"

/* The programs that remedies name, besides collective and collectived. */
static const char other_programs[] =
	" apt chgrp chmod chown confetty confluent_selfcheck confluentdbutil cp df dmesg dnf "
	"etcdctl etcdutl findmnt firewall-cmd iconv ip journalctl ln man mkdir mv nodeattrib "
	"nodedefine nodedeploy nodediscover nodegroupattrib nodegroupdefine nodegroupremove "
	"nodegrouprename nodelist noderemove noderename openssl osdeploy ping restorecon rm rsync "
	"sed ss systemctl timedatectl touch ufw ";
/* The words with which a sentence continues after a command. */
static const char prose[] = " again and at ends explains for has here if in is lists makes moves "
			    "names on or prints removes says shows stops then there to with ";

/* True: the list contains the first word of the text. */
static bool is_listed(const char *list, const char *text)
{
	size_t len = strcspn(text, " ");

	for (const char *at = list + 1; *at; at += strcspn(at, " ") + 1) {
		if (strncmp(at, text, len) == 0 && at[len] == ' ')
			return true;
	}
	return false;
}

/* True: a command with arguments begins here. */
static bool is_command(const char *text)
{
	const char *next = strchr(text, ' ');
	CLEANUP(freep) char *verb = NULL;

	if (!next)
		return false;
	next++;
	text += strspn(text, OPENING);
	if (is_listed(" collectived ", text))
		return *next == '-';
	if (!is_listed(" collective ", text))
		return is_listed(other_programs, text) && !is_listed(prose, next);
	verb = xstrndup(next, strcspn(next, " " OPENING PUNCTUATION));
	return *verb == '-' || strcmp(verb, "help") == 0 || verb_find(verb);
}

/* The length of an argument of a command. Quoted strings and $(...) may contain spaces. */
static size_t argument_length(const char *text)
{
	const char *at = text;

	for (; *at && *at != ' '; at++) {
		const char *close = NULL;

		if (at[0] == '$' && at[1] == '(')
			close = strchr(at, ')');
		else if (strchr("'\"", *at) && (at == text || at[-1] == '='))
			close = strchr(at + 1, *at);
		if (close)
			at = close;
	}
	return (size_t)(at - text);
}

/* The length of the word or command with which the text begins. */
static size_t unbreakable_length(const char *text)
{
	size_t len = strcspn(text, " ");
	const char *close = strchr("'`\"", *text) ? strchr(text + 1, *text) : NULL;

	if (!is_command(text))
		return len;
	if (close)
		return (size_t)(close - text) + strcspn(close, " ");
	do {
		len += 1 + argument_length(text + len + 1);
	} while (text[len] && !strchr(PUNCTUATION, text[len - 1]) &&
		 !strchr(" ([", text[len + 1]) && !is_listed(prose, text + len + 1));
	return len;
}

size_t wrap_print(FILE *out, const char *text, size_t indent, size_t columns)
{
	size_t column = indent, rows = 1;

	while (columns && text[strspn(text, " ")]) {
		size_t gap = strspn(text, " ");
		const char *word = text + gap;
		size_t len = unbreakable_length(word), width = text_count_chars(word, len);

		if (column && column + gap + width > columns) {
			rows += 1 + (column - 1) / columns;
			column = 0;
			gap = indent;
			if (out)
				fputc('\n', out);
		}
		if (gap + width > columns)
			gap = width < columns ? columns - width : 0;
		if (out)
			output_printf(out, "%*s%.*s", (int)gap, "", (int)len, word);
		column += gap + width;
		text = word + len;
	}
	if (out && !columns)
		output_print(out, text);
	if (out)
		fputc('\n', out);
	return columns && column ? rows + (column - 1) / columns : rows;
}

size_t wrap_columns(FILE *out)
{
	struct winsize size;

	return ioctl(fileno(out), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

size_t wrap_columns_for(FILE *out, const char *text)
{
	if (strchr(text, '\n'))
		return 0;
	while (*text) {
		text += strspn(text, " ");
		if (is_command(text))
			return wrap_columns(out);
		text += strcspn(text, " ");
	}
	return 0;
}
