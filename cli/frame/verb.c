/*
 * Finds a verb and parses its arguments.
 *
 * Options may be anywhere among the arguments, up to "--"; "-" is an argument. Letters can be combined (-nv). The
 * value of an option can follow directly (-iTOKEN, --ttl=1h) or as the next word. A long name can be abbreviated if
 * that is unambiguous. Words after the name of a program to run are the program's.
 */
#include "config.h"
#include "cli/frame/verb.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/text.h"
#include "cli/frame/caller.h"
#include "cli/frame/commands.h"
#include "cli/frame/this_host.h"
#include "cli/nodes/target.h"
#include "cli/status/show_attention.h"

/* Options of all verbs. The programs don't have the first one, because -s means something else in upstream's
 * nodeattrib; their tables have an option --socket. */
static const struct verb_option common[VERB_COMMON] = {
	{'s', "socket", OPTION_VALUE, "PATH", .help = "the agent's socket"},
	{'h', "help", OPTION_FLAG, .help = "print this help"},
};

/* Words that people try as commands, and that resemble the right one in meaning only. */
static const struct {
	const char *word, *hint;
} guesses[] = {
	{"add", "'collective invite' adds a member, and 'nodedefine' a node"},
	{"backup", "'collective dump' makes a backup"},
	{"list", "'collective status' lists the members, and 'nodelist' the nodes"},
	{"logs", "'journalctl -u collectived' prints the log"},
	{"members", "'collective status' lists the members"},
	{"remove", "'collective delete' removes an offline member, and 'noderemove' a node"},
	{"version", "'collective --version' prints the version"},
};

/* The words before the verb's name in a usage message. */
static const char *usage_prefix(const struct verb *verb)
{
	return verb->program ? "" : "collective ";
}

/* The option that call.values[i] belongs to; NULL: this verb has none there. */
static const struct verb_option *option_at(const struct verb *verb, int i)
{
	const struct verb_option *o =
		i < VERB_OPTIONS_MAX ? &verb->options[i] : &common[i - VERB_OPTIONS_MAX];

	return (o->letter || o->name) && !(verb->program && o == common) ? o : NULL;
}

static bool option_is(const struct verb_option *o, const char *name, size_t len)
{
	if (len == 1 && o->letter == *name)
		return true;
	return len > 1 && o->name && strlen(o->name) == len && memcmp(o->name, name, len) == 0;
}

/* The option's index in call.values; -ENOENT: there is no such option. */
static int option_find(const struct verb *verb, const char *name, size_t len)
{
	for (int i = 0; i < VERB_OPTIONS_MAX + VERB_COMMON; i++)
		if (option_at(verb, i) && option_is(option_at(verb, i), name, len))
			return i;
	return -ENOENT;
}

/* option_find() for an abbreviated name; -EINVAL: it is ambiguous. */
static int option_complete(const struct verb *verb, const char *name, size_t len, struct err *err)
{
	CLEANUP(buf_done) struct buf names = BUF_INIT(ERR_TEXT_MAX / 2);
	unsigned n = 0;
	int found = -ENOENT;

	for (int i = 0; i < VERB_OPTIONS_MAX + VERB_COMMON; i++) {
		const struct verb_option *o = option_at(verb, i);

		if (!o || !o->name || strncmp(o->name, name, len) != 0)
			continue;
		(void)buf_printf(&names, "%s--%s", n++ ? ", " : "", o->name);
		found = i;
	}
	if (n > 1)
		found = err_set(err, -EINVAL, "option '--%.*s' is ambiguous: %s", (int)len, name,
			buf_cstr(&names));
	return found;
}

const char *call_option(const struct call *call, const char *name)
{
	int i = option_find(call->verb, name, strlen(name));

	return i < 0 ? NULL : call->values[i];
}

struct parser {
	const struct verb *verb;
	int argc, at;
	char **argv;
	struct call *call;
	struct err *err;
};

/* Moves the value out of argv, which all users of the machine can read. */
static const char *verb_take_secret(struct call *call, char *value)
{
	secret_free(call->secret);
	call->secret = xstrdup(value);
	mem_wipe(value, strlen(value));
	return call->secret;
}

/* Parses one option. rest: the text after its name in the same word; NULL: there is none. *ret_used: rest was its
 * value. */
static int parse_option(struct parser *p, const char *name, size_t len, char *rest, bool *ret_used)
{
	char shown[TEXT_PRINTABLE_MAX];
	const struct verb_option *o;
	int i = option_find(p->verb, name, len);
	char *value = NULL;

	*ret_used = false;
	if (i == -ENOENT && len > 1)
		i = option_complete(p->verb, name, len, p->err);
	if (i == -ENOENT)
		return err_set(p->err, -EINVAL, "unknown option '%s%s' (%s%s --help)",
			len > 1 ? "--" : "-", text_printable(name, len, shown),
			usage_prefix(p->verb), p->verb->name);
	if (i < 0)
		return i;
	o = option_at(p->verb, i);
	if (o == &common[1])
		return -ECANCELED;
	if (p->verb->runs && o->among && p->call->count)
		return err_set(
			p->err, -EINVAL, "a member name and --%s cannot be used together", o->name);
	if (o->takes != OPTION_FLAG && rest) {
		value = rest;
		*ret_used = true;
	} else if (o->takes == OPTION_VALUE) {
		if (p->at >= p->argc)
			return err_set(p->err, -EINVAL, "option '%s%.*s' needs %s",
				len > 1 ? "--" : "-", (int)len, name, o->value);
		value = p->argv[p->at++];
	}
	if (o->secret && value && strcmp(value, "-") != 0)
		p->call->values[i] = verb_take_secret(p->call, value);
	else
		p->call->values[i] = value ? value : "";
	return 0;
}

static int parse_letters(struct parser *p, char *word)
{
	bool used = false;

	for (char *c = word; *c && !used; c++) {
		int rc = parse_option(p, c, 1, c[1] ? c + 1 : NULL, &used);

		if (rc < 0)
			return rc;
	}
	return 0;
}

static int verb_parse_name(struct parser *p, char *word)
{
	size_t len = strcspn(word, "=");
	char *value = word[len] ? word + len + 1 : NULL;
	bool used;
	int rc;

	/* Confluent's commands take --b for --blame, and each of their long options begins with its letter. */
	if (len < 2 && !(len == 1 && p->verb->program))
		return err_set(p->err, -EINVAL, "unknown option '--%.*s' (%s%s --help)", (int)len,
			word, usage_prefix(p->verb), p->verb->name);
	rc = parse_option(p, word, len, value, &used);
	if (rc == 0 && value && !used)
		rc = err_set(p->err, -EINVAL, "option '--%.*s' takes no value", (int)len, word);
	return rc;
}

/* An option of a verb that runs a program takes the place of the first argument. */
static int count_arguments(const struct parser *p)
{
	for (int i = 0; p->verb->runs && i < VERB_OPTIONS_MAX; i++)
		if (p->call->values[i])
			return p->call->count + 1;
	return p->call->count;
}

static int check_count(const struct parser *p, int count)
{
	int min = p->verb->min, max = p->verb->max;

	for (int i = 0; i < VERB_OPTIONS_MAX; i++)
		if (p->call->values[i] && p->verb->options[i].instead)
			min = max = 0;
	if (count >= min && count <= max)
		return 0;
	return err_set(p->err, -ERANGE, "%s (usage: %s%s%s%.*s)",
		count < min ? "missing argument" : "too many arguments", usage_prefix(p->verb),
		p->verb->name, *p->verb->args ? " " : "", (int)strcspn(p->verb->args, "\n"),
		p->verb->args);
}

/* True: the word is exactly one of the verb's options, with or without a value. */
static bool verb_has_option(const struct verb *verb, const char *word)
{
	if (text_starts(word, "--"))
		return strcspn(word + 2, "=") > 1 &&
		       option_find(verb, word + 2, strcspn(word + 2, "=")) >= 0;
	return word[0] == '-' && strlen(word) == 2 && option_find(verb, word + 1, 1) >= 0;
}

int verb_parse(const struct verb *verb, int argc, char **argv, struct call *ret, struct err *err)
{
	struct parser p = {.verb = verb, .argc = argc, .argv = argv, .call = ret, .err = err};
	bool options = true;
	int rc = 0;

	ret->verb = verb;
	ret->args = argv;
	ret->count = 0;
	while (rc == 0 && p.at < argc) {
		char *word = argv[p.at++];

		options = options && (!verb->passes || verb_has_option(verb, word));
		if (options && strcmp(word, "--") == 0) {
			options = false;
		} else if (options && text_starts(word, "--")) {
			rc = verb_parse_name(&p, word + 2);
		} else if (options && word[0] == '-' && word[1]) {
			rc = parse_letters(&p, word + 1);
		} else {
			/* argv[ret->count] was parsed already, so it may be overwritten */
			argv[ret->count++] = word;
			options = options && !(verb->runs && count_arguments(&p) == 2);
		}
	}
	return rc < 0 ? rc : check_count(&p, count_arguments(&p));
}

void call_done(struct call *call)
{
	secret_free(TAKE(call->secret));
	secret_free(TAKE(call->unread));
	free(TAKE(call->target));
	json_free(TAKE(call->paused));
	if (call->terminal)
		fclose(TAKE(call->terminal));
}

static const struct verb *verb_find_in(const struct verb *table, const char *name)
{
	for (const struct verb *v = table; v->name; v++)
		if (strcmp(v->name, name) == 0)
			return v;
	return NULL;
}

const struct verb *verb_find(const char *name)
{
	return verb_find_in(verbs, name);
}

const struct verb *program_find(const char *name)
{
	return verb_find_in(programs, name);
}

const struct verb *verb_nearest(const char *name)
{
	const struct verb *found = NULL;
	size_t best = NAME_FAR;

	for (const struct verb *v = verbs; v->name; v++)
		if (name_nearer(name, v->name, &best))
			found = v;
	return found;
}

static int verb_unknown(struct call *call, const char *name)
{
	char shown[TEXT_PRINTABLE_MAX];
	const struct verb *near = verb_nearest(name);

	text_printable(name, strlen(name), shown);
	for (size_t i = 0; i < ARRAY_SIZE(guesses); i++) {
		if (text_eq(name, guesses[i].word))
			return command_usage(
				call, "unknown command '%s': %s", shown, guesses[i].hint);
	}
	if (near)
		return command_usage(
			call, "unknown command '%s', did you mean '%s'?", shown, near->name);
	return command_usage(call, "unknown command '%s' (collective --help lists them)", shown);
}

/* The subcommands of a verb are the lower-case words of its `args`. A verb without any accepts every word. */
static int check_subcommand(struct call *call, const struct verb *verb, const char *name)
{
	CLEANUP(freep) char *args = xstrdup(verb->args);
	char shown[TEXT_PRINTABLE_MAX], *rest = args;
	const char *word, *near = NULL;
	size_t best = NAME_FAR;
	bool any = false;

	while ((word = strsep(&rest, " "))) {
		if (*word < 'a' || *word > 'z')
			continue;
		if (text_eq(word, name))
			return CLI_OK;
		if (name_nearer(name, word, &best))
			near = word;
		any = true;
	}
	if (!any)
		return CLI_OK;
	text_printable(name, strlen(name), shown);
	if (near)
		return command_usage(call, "%s: unknown subcommand '%s', did you mean '%s'?",
			verb->name, shown, near);
	return command_usage(
		call, "%s: unknown subcommand '%s' (expected %s)", verb->name, shown, verb->args);
}

/* collective help [COMMAND [SUBCOMMAND]] */
static int run_help(struct call *call, int argc, char *const *argv)
{
	const struct verb *verb;

	if (argc == 0 || *argv[0] == '-' || text_eq(argv[0], "help")) {
		verb_help_all(call->out);
		return CLI_OK;
	}
	verb = verb_find(argv[0]);
	if (verb && argc > 1 && *argv[1] != '-' && check_subcommand(call, verb, argv[1]) != CLI_OK)
		return CLI_USAGE;
	if (!verb)
		verb = program_find(argv[0]);
	if (!verb)
		return verb_unknown(call, argv[0]);
	verb_help(verb, call->out);
	return CLI_OK;
}

/* Handles --version, --help and the options that the build uses. program NULL: of `collective`. True: word was one of
 * them. */
static bool run_global_option(const char *word, const struct verb *program, FILE *out)
{
	bool own = !program;

	if (own && (text_eq(word, "-h") || text_eq(word, "--help")))
		verb_help_all(out);
	else if (text_eq(word, "--version"))
		fprintf(out, "%s %s\n", own ? "collective" : program->name, PACKAGE_VERSION);
	else if (own && text_eq(word, "--words"))
		verb_words(out);
	else if (text_eq(word, "--words"))
		program_words(program, out);
	else if (own && text_eq(word, "--finding-words"))
		verb_finding_words(out);
	else if (own && text_eq(word, "--mdoc"))
		verb_mdoc(out);
	else if (text_eq(word, "--mdoc"))
		program_mdoc(program, out);
	else
		return false;
	return true;
}

/* Checks what can be checked without the agent, and reads the target from its file. */
static int verb_prepare(struct call *call, const char *host, struct err *err)
{
	char shown[TEXT_PRINTABLE_MAX];

	if (call_option(call, "socket"))
		call->socket = call_option(call, "socket");
	if (!call->socket)
		return err_set(err, -EHOSTUNREACH,
			"CONFLUENT_HOST names another server (%s), but this command only works "
			"with the local agent: run it there, or unset "
			"CONFLUENT_HOST",
			text_printable(host, strlen(host), shown));
	return call->verb->objects && call->count ? target_read(call, err) : 0;
}

static int run_verb(
	const struct verb *verb, int argc, char **argv, const char *host, struct call *call)
{
	const char *program = verb->program ? verb->name : "collective";
	struct err text = {""};
	int rc = verb_parse(verb, argc, argv, call, &text);

	if (rc == -ECANCELED) {
		verb_help(verb, call->out);
		rc = CLI_OK;
	} else if (rc < 0) {
		output_line(call->err, "%s: %s", program, text.text);
		if (verb->hint)
			output_line(call->err, "%s: %s", program, verb->hint);
		/* the exit status of upstream's programs */
		rc = rc == -ERANGE && verb->program ? CLI_FAILED : CLI_USAGE;
	} else if (verb_prepare(call, host, &text) < 0 && text_eq(verb->name, "show") &&
		   call_option(call, "check")) {
		/* monitoring reads one line of standard output */
		rc = show_attention_check(call->out, NULL, text.text);
	} else if (*text.text) {
		output_line(call->err, "%s: %s", program, text.text);
		rc = CLI_FAILED;
	} else {
		if (verb->waits)
			caller_watch(call->out, call->err);
		rc = verb->run(call);
	}
	call_done(call);
	return rc;
}

static int run_collective(int argc, char **argv, const char *host, struct call *call)
{
	const struct verb *verb;
	int at = 1;

	while (at + 1 < argc && (text_eq(argv[at], "-s") || text_eq(argv[at], "--socket"))) {
		call->socket = argv[at + 1];
		at += 2;
	}
	if (at < argc && (text_eq(argv[at], "-s") || text_eq(argv[at], "--socket")))
		return command_usage(call, "-s needs the path of the agent's socket");
	if (at >= argc) {
		verb_help_all(call->err);
		return CLI_USAGE;
	}
	if (run_global_option(argv[at], NULL, call->out))
		return CLI_OK;
	if (text_eq(argv[at], "help"))
		return run_help(call, argc - at - 1, argv + at + 1);
	verb = verb_find(argv[at]);
	if (!verb)
		return verb_unknown(call, argv[at]);
	return run_verb(verb, argc - at - 1, argv + at + 1, host, call);
}

int cli_run(int argc, char **argv, const char *host, FILE *in, FILE *out, FILE *err)
{
	struct call call = {.in = in, .out = out, .err = err};
	const char *slash = argc ? strrchr(argv[0], '/') : NULL;
	const struct verb *program = argc ? program_find(slash ? slash + 1 : argv[0]) : NULL;

	if (host && *host == '/')
		call.socket = host;
	else if (!host || !*host || is_this_host(host))
		call.socket = RUNDIR "/confluent/api.sock";
	if (!program)
		return run_collective(argc, argv, host, &call);
	if (argc == 2 && run_global_option(argv[1], program, out))
		return CLI_OK;
	return run_verb(program, argc - 1, argv + 1, host, &call);
}
