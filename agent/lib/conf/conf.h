/*
 * struct conf: the configuration of the agent, see collective.conf(5). The table in conf/options.def defines all
 * options.
 *
 * A file is read and checked as a whole. All problems are reported at once, up to CONF_PROBLEMS_MAX, in the form
 *
 *     FILE:LINE: SECTION.NAME: 'VALUE' … (expected …)
 *
 * A reload reads the file into a second conf, reports the differences (conf_diff()), and takes over the values that
 * can change while the agent runs (conf_take_at_once()).
 *
 * libconfig's @include is refused: root would read any file that it names, and this configuration is too small to
 * need it.
 */
#ifndef CONF_CONF_H
#define CONF_CONF_H

#include <stddef.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/macros.h"
#include "base/usec.h"

#define CONF_ENDPOINTS_MAX 16
#define CONF_FILE_MAX	   65536 /* bytes of a configuration file */
#define CONF_PATH_MAX	   1023	 /* bytes of a path in it */
#define CONF_PROBLEMS_MAX  20
#define CONF_PROBLEM_TEXT  768

/* The default of paths.config_dir, and what takes its place on a server with confluent (identity/relocate.h). */
#define CONF_SHARED_FOLDER  SYSCONFDIR "/confluent"
#define CONF_PRIVATE_FOLDER SYSCONFDIR "/collective"

/* CONF_ETCD_ENDPOINTS, CONF_ETCD_PREFIX, … and their number. */
#define OPTION(id, ...) CONF_##id,
enum conf_id {
#include "conf/options.def"
	CONF_OPTIONS
};
#undef OPTION

struct conf_urls {
	size_t n;
	char *url[CONF_ENDPOINTS_MAX];
};

/* Only conf/ writes to it. It owns the texts; a text that is unset is NULL.
 *
 * The section etcd is for a standalone server. A member takes these values from its bundle, except for the options
 * that are in its file (conf_given()). */
struct conf {
	struct {
		struct conf_urls endpoints; /* at least one */
		char *prefix;		    /* starts and ends with '/' */
		char *ca;		    /* paths of files */
		char *certificate;
		char *key;
		char *user;
		char *password_file;
		bool allow_loopback;
		char *program; /* NULL: the system's */
		int client_port;
		int peer_port;
		int voters;
		usec_t replace_after;
		int quota; /* MiB */
		bool compact;
		char *supervisor; /* a socket */
	} etcd;
	struct {
		char *name;    /* NULL: cfg/myname, then the short host name */
		char *address; /* NULL: identity/address.h finds one */
		int port;
		usec_t ttl;
	} member;
	struct {
		usec_t delay;
		usec_t hold_down;
		usec_t start_delay;
	} failover;
	struct {
		usec_t timeout;
	} hooks;
	struct {
		char *config_dir; /* absolute, as all paths */
		char *state_dir;
		char *etcd_dir;
		char *socket;
	} paths;
	struct {
		char *read_group; /* NULL: none */
	} api;
	struct {
		char *socket;
		char *unit;   /* a systemd unit, or the absolute path of a control group */
		char *guard;  /* a socket */
		char *bridge; /* a socket */
		char *folder; /* confluent's */
		char *files;  /* confluent's /var/lib/confluent */
		char *logs;   /* confluent's /var/log/confluent */
		int port;     /* confluent's own, on loopback */
		usec_t delay;
		usec_t grace;
	} hardware;
	struct {
		char *listen;  /* "ADDRESS:PORT"; NULL: no HTTP listener */
		char *silence; /* ids of findings; NULL: none */
	} status;
	struct {
		char *level;	    /* as log_set_level() takes it */
		char *target;	    /* "stderr" or a path */
		struct err refused; /* why root must not open the target; "": it may */
	} log;
	/* Only root can change the file, so its paths are used even if they fail the test of ownership. */
	bool trusted;
	unsigned line[CONF_OPTIONS]; /* of the option in the file; 0: it is not there */
};

struct conf_problems {
	size_t n;	 /* sorted by line */
	size_t left_out; /* problems beyond CONF_PROBLEMS_MAX */
	struct {
		unsigned line; /* 0: the file as a whole */
		char text[CONF_PROBLEM_TEXT];
	} at[CONF_PROBLEMS_MAX];
	/* The first path of a trusted file that fails the test of ownership, which is no error; "": none does. */
	struct err unsafe;
};

/* SYSCONFDIR/confluent/collective.conf */
extern const char conf_default_path[];

/* Reads the file at path and checks it: syntax, names, types, ranges, options that need each other, and whether the
 * files that it names exist and can't be read by others. must_exist false: if there is no file, all options have
 * their defaults. After an error, *ret is unchanged and problems->n is at least 1; the result is -EINVAL, or the
 * error of reading the file. *problems needs no initialization and owns nothing. */
[[nodiscard]] int conf_load(
	struct conf **ret, const char *path, bool must_exist, struct conf_problems *problems);

/* The ids that status.silence may name are in a table above this wing. Call it once, before any file is read. */
void conf_set_silence_check(int (*check)(const char *value, struct err *why));

/* False: paths.config_dir names a folder of the administrator's choice. */
bool conf_folder_may_move(const struct conf *conf);
/* Sets paths.config_dir to CONF_PRIVATE_FOLDER if the files have moved there. conf_load() calls it. */
void conf_find_folder(struct conf *conf);

/* The part of conf_load() that needs no files. It changes the text, and adds to the problems. The result is incomplete if there
 * are any, and NULL if the text can't be read at all. file: for the messages. */
struct conf *conf_read_text(struct buf *text, const char *file, struct conf_problems *problems);

/* For `collectived -t`: like conf_load(), but also checks that groups exist, and the owners of all paths. It may have to
 * wait for a name service or a file server. */
[[nodiscard]] int conf_check(const char *path, bool must_exist, struct conf_problems *problems);

/* The test of ownership for a value of an option, as conf_load() does it for all but those that are tested at use. It
 * passes a default, what does not exist yet, and anything if this process is not root's. */
[[nodiscard]] int conf_check_owner(enum conf_id id, const char *path, struct err *err);

/* Looks up the number of a group. -ENOENT: there is no such group. Other errors: the name service has failed. It
 * may have to wait for the name service. */
[[nodiscard]] int conf_find_group(const char *name, gid_t *ret);

/* All defaults. */
struct conf *conf_new(void);
/* NULL is fine. */
void conf_free(struct conf *conf);
DEFINE_CLEANUP(struct conf *, conf_free)

/* True: the option is in the file, even if it has its default value there. */
bool conf_given(const struct conf *conf, enum conf_id id);

/* No etcd is configured, so a collective that is founded here runs its own. */
bool conf_own_etcd(const struct conf *conf);

/* Prints one line for each problem. */
void conf_problems_print(const struct conf_problems *problems, FILE *out);

/* Calls fn for each option with different values, and returns their number. option: "section.name". was, is: the
 * values as in a file, or "unset". at_once: the new value can take effect without a restart. An option of the
 * section etcd also differs if only one of the files has it, because it overrides the bundle then. */
typedef void conf_diff_fn(
	const char *option, const char *was, const char *is, bool at_once, void *arg);
size_t conf_diff(const struct conf *was, const struct conf *is, conf_diff_fn *fn, void *arg);

/* Moves the values that can take effect without a restart from is to conf. is gets those of conf. */
void conf_take_at_once(struct conf *conf, struct conf *is);

/* The same for the options that a member has from its bundle, unless its file has them. */
void conf_take_bundle(struct conf *conf, struct conf *is);

/* Prints the sample file: all options as comments, each with its help. */
void conf_sample(FILE *out);
/* Prints all options for `collectived --help-config`. */
void conf_help(FILE *out);
/* Prints the options for collective.conf(5), in mdoc(7). */
void conf_mdoc(FILE *out);

/* True: it is a numeric IPv4 or IPv6 address. */
bool conf_is_ip(const char *text);
/* True: only this host can reach the address or name (localhost, 127.0.0.0/8, ::1). */
bool conf_host_is_loopback(const char *host);
/* The same for the host of a URL. False also if it is no URL. */
bool conf_url_is_loopback(const char *url);

#endif
