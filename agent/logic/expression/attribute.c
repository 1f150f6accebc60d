/* Errors never quote the value of a hidden attribute. */
#include "config.h"
#include "expression/attribute.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"

#define CUSTOM	   "custom."
#define NODESECRET "custom.nodesecret."
#define SECRET	   "secret."
#define CRYPTED	   "crypted."

/* The values of the column `where` in the table. */
#define WHERE_NODE    .on_node = true
#define WHERE_GROUP   .on_group = true
#define WHERE_BOTH    .on_node = true, .on_group = true
#define WHERE_NAMED   .on_node = true, .on_group = true, .named = true
#define WHERE_STATE   WHERE_BOTH, .state = true
#define WHERE_LEARNED WHERE_BOTH, .learned = true

#define ATTRIBUTE(NAME, KIND, WHERE, EXPRESSION, VALUES, ACCEPTED, ACTS_AS, HELP)                  \
	{.name = (NAME),                                                                           \
		.kind = ATTRIBUTE_##KIND,                                                          \
		.values = ATTRIBUTE_##VALUES,                                                      \
		.accepted = (ACCEPTED),                                                            \
		WHERE_##WHERE,                                                                     \
		.expression = (EXPRESSION),                                                        \
		.acts_as = (ACTS_AS),                                                              \
		.help = (HELP)},

static const struct attribute attributes[] = {
#include "expression/attributes.def"
};

#undef ATTRIBUTE

/* The rows of the names that are not built in. */
static const struct attribute other_text = {.name = "*", WHERE_BOTH, .expression = true};
static const struct attribute other_secret = {
	.name = SECRET "*", .kind = ATTRIBUTE_SECRET, WHERE_BOTH};
static const struct attribute other_hash = {
	.name = CRYPTED "*", .kind = ATTRIBUTE_HASH, WHERE_BOTH};

static const struct {
	const char *alias, *name;
} aliases[] = {
	{"bmc", "hardwaremanagement.manager"},
	{"bmcpass", "secret.hardwaremanagementpassword"},
	{"bmcuser", "secret.hardwaremanagementuser"},
	{"switchpass", "secret.hardwaremanagementpassword"},
	{"switchuser", "secret.hardwaremanagementuser"},
};

bool attribute_name_valid(const char *name)
{
	bool between = true; /* at the beginning, or behind a dot */
	size_t len = 0;

	for (; name[len]; len++) {
		if (len >= ATTRIBUTE_NAME_MAX)
			return false;
		if (name[len] == '.') {
			if (between)
				return false;
			between = true;
		} else if (text_is_alnum(name[len]) || name[len] == '_' || name[len] == '-') {
			between = false;
		} else {
			return false;
		}
	}
	return !between;
}

static int row_compare(const void *name, const void *row)
{
	return strcmp(name, ((const struct attribute *)row)->name);
}

static const struct attribute *find_row(const char *name)
{
	return bsearch(name, attributes, ARRAY_SIZE(attributes), sizeof(*attributes), row_compare);
}

const char *attribute_general_name(const char *name, char dst[ATTRIBUTE_NAME_MAX + 1])
{
	const char *first = strchr(name, '.'), *last = strrchr(name, '.');
	size_t head;

	if (first == last)
		return name;
	head = (size_t)(first - name);
	memcpy(dst, name, head);
	memcpy(dst + head, last, strlen(last) + 1);
	return dst;
}

/* Is it custom.nodesecret, alone or with a name behind it? */
static bool is_node_secret(const char *name)
{
	size_t len = strlen(NODESECRET) - 1;

	return strncasecmp(name, NODESECRET, len) == 0 && (!name[len] || name[len] == '.');
}

static const struct attribute *find_built_in(const char *name)
{
	char general[ATTRIBUTE_NAME_MAX + 1];
	const struct attribute *row;

	if (is_node_secret(name))
		return find_row(NODESECRET "*");
	if (text_starts(name, CUSTOM))
		return find_row(CUSTOM "*");
	row = find_row(name);
	if (row)
		return row;
	row = find_row(attribute_general_name(name, general));
	return row && row->named ? row : NULL;
}

static const struct attribute *find_other(const char *name)
{
	CLEANUP(freep) char *meant = attribute_hidden_meant(name);

	if (meant || attribute_unalias(name) != name)
		return NULL;
	if (text_starts(name, SECRET))
		return &other_secret;
	return text_starts(name, CRYPTED) ? &other_hash : &other_text;
}

const struct attribute *attribute_find(const char *name)
{
	const struct attribute *row;

	if (!attribute_name_valid(name))
		return NULL;
	row = find_built_in(name);
	return row ? row : find_other(name);
}

bool attribute_is_built_in(const char *name)
{
	return attribute_name_valid(name) && find_built_in(name);
}

bool attribute_refers_to_node(const char *name)
{
	const struct attribute *row;

	/* most attributes are none of these, and finding the row takes longer */
	if (!text_starts(name, "enclosure.") && !text_starts(name, "power.") &&
		!text_starts(name, "net."))
		return false;
	row = attribute_find(name);
	return row && (text_eq(row->name, "enclosure.manager") || text_eq(row->name, "power.pdu") ||
			      text_eq(row->name, "net.switch"));
}

bool attribute_identifies_node(const char *name)
{
	return text_eq(name, "id.uuid") ||
	       (text_starts(name, "net.") && text_eq(strrchr(name, '.'), ".hwaddr"));
}

const char *attribute_unalias(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(aliases); i++) {
		if (text_eq(name, aliases[i].alias))
			return aliases[i].name;
	}
	return name;
}

/* The hidden attribute with that name or alias, in any case of letters; NULL: none. */
static const char *hidden_in_any_case(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(aliases); i++) {
		if (strcasecmp(name, aliases[i].alias) == 0)
			name = aliases[i].name;
	}
	for (size_t i = 0; i < ARRAY_SIZE(attributes); i++) {
		if (attribute_hidden(&attributes[i]) && strcasecmp(name, attributes[i].name) == 0)
			return attributes[i].name;
	}
	return NULL;
}

char *attribute_hidden_meant(const char *name)
{
	const char *from = name;
	size_t len;
	char *meant;
	const char *row;

	while (*from && (unsigned char)*from <= ' ')
		from++;
	len = strlen(from);
	while (len > 0 && (unsigned char)from[len - 1] <= ' ')
		len--;
	meant = xstrndup(from, len);
	row = hidden_in_any_case(meant);
	if (row) {
		free(meant);
		meant = xstrdup(row);
	} else if (is_node_secret(meant)) {
		memcpy(meant, NODESECRET, MIN(len, strlen(NODESECRET)));
	} else if (strncasecmp(meant, SECRET, strlen(SECRET)) == 0) {
		memcpy(meant, SECRET, strlen(SECRET));
	} else if (strncasecmp(meant, CRYPTED, strlen(CRYPTED)) == 0) {
		memcpy(meant, CRYPTED, strlen(CRYPTED));
	} else {
		free(TAKE(meant));
	}
	if (meant && (text_eq(meant, name) || !attribute_name_valid(meant)))
		free(TAKE(meant));
	return meant;
}

const struct attribute *attribute_at(size_t i)
{
	return i < ARRAY_SIZE(attributes) ? &attributes[i] : NULL;
}

bool attribute_hidden(const struct attribute *attribute)
{
	return attribute->kind == ATTRIBUTE_SECRET || attribute->kind == ATTRIBUTE_HASH;
}

bool attribute_is_state(const char *name)
{
	const struct attribute *row = attribute_find(name);

	return row && row->state;
}

bool attribute_is_config(const char *name)
{
	const struct attribute *row = attribute_find(name);

	return !row || !(row->state || row->learned || attribute_hidden(row));
}

bool attribute_truth(const char *value)
{
	static const char *const words[] = {"true", "1", "y", "yes", "enable", "enabled"};

	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		if (strcasecmp(value, words[i]) == 0)
			return true;
	}
	return false;
}

bool attribute_restricted(const struct attribute *attribute)
{
	return attribute->values != ATTRIBUTE_ANY && attribute->values != ATTRIBUTE_USUALLY;
}

bool attribute_is_hash(const char *text)
{
	const char *rest = *text == '$' ? text + 1 : text_after(text, "grub.pbkdf2.");

	for (const char *s = rest; s && *s; s++) {
		if (*s <= ' ' || *s > '~' || s - text >= ATTRIBUTE_HASH_MAX)
			return false;
	}
	return rest && *rest;
}

int attribute_check_text(const char *value, size_t len, struct err *err)
{
	if (len > ATTRIBUTE_VALUE_MAX)
		return err_set(err, -EINVAL, "a value of %zu bytes is too long (at most %zu)", len,
			ATTRIBUTE_VALUE_MAX);
	for (size_t i = 0; i < len;) {
		uint32_t c;
		size_t n = text_next_char(value + i, len - i, &c);

		if (c == TEXT_NOT_UTF8)
			return err_set(
				err, -EINVAL, "the value is not UTF-8 text (at byte %zu)", i + 1);
		if ((c < ' ' && c != '\t' && c != '\n') || (c >= 0x7f && c < 0xa0))
			return err_set(err, -EINVAL,
				"the value contains a control character (U+%04X at byte %zu; only "
				"tab and newline are accepted)",
				(unsigned)c, i + 1);
		i += n;
	}
	return 0;
}

/* The row's words with commas between. New text. */
static char *accepted_words(const struct attribute *attribute)
{
	char *text = xstrdup(attribute->accepted);

	for (char *s = text; *s; s++) {
		if (*s == ' ')
			*s = ',';
	}
	return text;
}

static int attribute_refuse(const struct attribute *attribute, const char *name, const char *what,
	const char *value, size_t len, struct err *err)
{
	CLEANUP(freep) char *words = accepted_words(attribute);
	char shown[TEXT_PRINTABLE_MAX];

	return err_set(err, -EINVAL,
		"Attribute %s does not accept %s %s (valid values would be %s)", name, what,
		text_printable(value, len, shown), words);
}

/* Does c match the first item of the pattern, which is not '*'? *used is the length of the item. */
static bool matches_one(const char *pattern, size_t len, char c, size_t *used)
{
	bool negated, found = false;
	size_t i = 1;

	*used = 1;
	if (*pattern == '?')
		return true;
	if (*pattern != '[')
		return *pattern == c;
	negated = i < len && (pattern[i] == '!' || pattern[i] == '^');
	i += negated;
	/* a ']' that comes first is a member */
	for (size_t first = i; i < len && (pattern[i] != ']' || i == first); i++) {
		if (i + 2 < len && pattern[i + 1] == '-' && pattern[i + 2] != ']') {
			found |= (unsigned char)c >= (unsigned char)pattern[i] &&
				 (unsigned char)c <= (unsigned char)pattern[i + 2];
			i += 2;
		} else {
			found |= c == pattern[i];
		}
	}
	if (i >= len)
		return c == '[';
	*used = i + 1;
	return found != negated;
}

/* After a mismatch, the latest '*' takes one byte more. Earlier ones need not be tried again. */
static bool attribute_match_pattern(
	const char *pattern, size_t pattern_len, const char *text, size_t len)
{
	size_t p = 0, t = 0, star = SIZE_MAX, from = 0, used;

	while (t < len) {
		if (p < pattern_len && pattern[p] == '*') {
			star = ++p;
			from = t;
		} else if (p < pattern_len &&
			   matches_one(pattern + p, pattern_len - p, text[t], &used)) {
			p += used;
			t++;
		} else if (star != SIZE_MAX) {
			p = star;
			t = ++from;
		} else {
			return false;
		}
	}
	while (p < pattern_len && pattern[p] == '*')
		p++;
	return p == pattern_len;
}

static bool is_accepted(const struct attribute *attribute, const char *value, size_t len)
{
	for (const char *word = attribute->accepted; *word;) {
		size_t word_len = strcspn(word, " ");

		if (attribute_match_pattern(word, word_len, value, len))
			return true;
		word += word_len;
		word += strspn(word, " ");
	}
	return false;
}

/* Checks a member of a list: the word, or the key in front of '='. */
static int check_member(const struct attribute *attribute, const char *name, const char *member,
	size_t len, struct err *err)
{
	const char *equals = memchr(member, '=', len);
	size_t key_len = equals ? (size_t)(equals - member) : len;

	if (attribute->values == ATTRIBUTE_SOME_OF)
		return len == 0 || is_accepted(attribute, member, len)
			       ? 0
			       : attribute_refuse(attribute, name, "list member", member, len, err);
	if (!is_accepted(attribute, member, key_len))
		return attribute_refuse(attribute, name, "key", member, key_len, err);
	if (!equals)
		return err_set(
			err, -EINVAL, "Passed key %.*s requires a parameter", (int)len, member);
	return 0;
}

int attribute_check_value(
	const struct attribute *attribute, const char *name, const char *value, struct err *err)
{
	size_t len = strlen(value);
	int rc = attribute_check_text(value, len, err);

	if (rc < 0)
		return err_wrap(err, rc, "Attribute %s", name);
	if (!attribute_restricted(attribute) || len == 0)
		return 0;
	/* xCAT brings plugins such as xcatkvm. Confluent takes them for a new node, but does not list them. */
	if (text_eq(name, "console.method") && text_starts(value, "xcat"))
		return 0;
	if (attribute->values == ATTRIBUTE_ONE_OF)
		return is_accepted(attribute, value, len)
			       ? 0
			       : attribute_refuse(attribute, name, "value", value, len, err);
	for (const char *member = value; rc == 0; member++) {
		size_t member_len = strcspn(member, ",");

		rc = check_member(attribute, name, member, member_len, err);
		member += member_len;
		if (!*member)
			break;
	}
	return rc;
}

char *attribute_note(const struct attribute *attribute, const char *name, const char *value)
{
	CLEANUP(freep) char *words = NULL;
	char shown[TEXT_PRINTABLE_MAX];
	size_t len = strlen(value);
	bool open = attribute->values == ATTRIBUTE_USUALLY;

	if (open ? len == 0 || is_accepted(attribute, value, len)
		 : !attribute_restricted(attribute) ||
				attribute_check_value(attribute, name, value, NULL) == 0)
		return NULL;
	words = accepted_words(attribute);
	return xasprintf("%s: %s is stored, but %s (%s)", name, text_printable(value, len, shown),
		open ? "needs a confluent plugin of that name, and is not one of the standard "
		       "plugins"
		     : "is not among the known values",
		words);
}

bool attribute_matches(const char *pattern, const char *name)
{
	size_t len = strlen(pattern);

	return len <= ATTRIBUTE_PATTERN_MAX &&
	       attribute_match_pattern(pattern, len, name, strlen(name));
}

const char *attribute_hint(const char *typed, char hint[ATTRIBUTE_HINT_MAX])
{
	const struct attribute *row, *nearest = NULL;
	size_t best = NAME_FAR;

	for (size_t i = 0; (row = attribute_at(i)); i++) {
		if (!strchr(row->name, '*') && name_nearer(typed, row->name, &best))
			nearest = row;
	}
	hint[0] = '\0';
	if (nearest)
		(void)snprintf(hint, ATTRIBUTE_HINT_MAX, " (did you mean %.64s?)", nearest->name);
	return hint;
}
