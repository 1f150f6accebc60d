#include "config.h"
#include "app/signals.h"

#include <signal.h>
#include <string.h>

#include "api/server.h"
#include "app/shutdown.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "command/commands.h"
#include "conf/conf.h"
#include "core/handover.h"
#include "database/database.h"
#include "io/loop.h"
#include "io/worker.h"
#include "log/logsink.h"
#include "log/notify.h"
#include "member/etcdconf.h"
#include "member/member.h"
#include "wing/wing.h"

/* The longest time that a stopping agent waits for the nodes that it has disarmed, and then again for open requests. */
#define ANSWERS_MAX (3 * USEC_PER_SEC)
#define LOOK_AGAIN  (10 * USEC_PER_MSEC)
/* The next agent needs so much of the lease to go on with it. Otherwise nodes move, and consoles end. */
#define NEXT_AGENT (2 * USEC_PER_SEC)

struct signals {
	struct signals_env env;
	struct shutdown *handover; /* NULL unless the server shuts down */
	struct loop_signal *term, *interrupt, *hangup, *shutdown;
	struct loop_timer *watchdog;
	struct loop_timer *keys, *end;
	usec_t keys_by, end_by;
	bool shuts_down;	   /* the server does, and not only the agent */
	bool term_follows;	   /* a service manager sends its SIGTERM after SIGUSR1 */
	struct worker_job *reload; /* NULL: the configuration is not being read */
	bool reload_again;	   /* it may have changed since, and is read once more */
};

/* Ends the loop once all requests are answered, or at end_by. */
static void signals_on_end(void *arg)
{
	struct signals *signals = arg;
	const struct signals_env *env = &signals->env;

	if (api_server_idle(env->api) || loop_now(env->rt->loop) >= signals->end_by)
		loop_stop(env->rt->loop);
	else
		loop_timer_after(signals->end, LOOK_AGAIN);
}

/* Until when such a wait may last. */
static usec_t signals_latest_end(const struct signals_env *env)
{
	usec_t now = loop_now(env->rt->loop), end = usec_add(now, ANSWERS_MAX);
	usec_t lease = env->parts->member ? member_lease_end(env->parts->member) : 0;

	return lease ? usec_max(now, usec_min(end, lease - NEXT_AGENT)) : end;
}

static bool signals_may_hand_over(const struct signals_env *env)
{
	struct coord_fence fence;

	if (!env->parts->member)
		return false;
	member_fence(env->parts->member, &fence);
	if (!fence.may_write)
		log_info("shutdown", "no handover, the lease is left to expire: %s",
			fence.why_not ? fence.why_not : "this member is not registered");
	return fence.may_write;
}

static void signals_stop(struct signals *signals)
{
	const struct signals_env *env = &signals->env;
	const bool hands_over = signals->shuts_down && signals_may_hand_over(env);

	*env->keeps_consoles = !hands_over;
	database_set_finishing(env->database, hands_over);
	signals->end_by = hands_over ? loop_now(env->rt->loop) + HANDOVER_MAX + ANSWERS_MAX
				     : signals_latest_end(env);
	/* also when the member never reports that it has stopped, because it was replaced meanwhile */
	loop_timer_at(signals->end, signals->end_by);
	if (hands_over)
		signals->handover = shutdown_new(
			env->rt->loop, env->parts, env->database, signals_on_end, signals);
	else if (env->parts->member)
		member_stop(env->parts->member, signals_on_end, signals);
	else
		loop_stop(env->rt->loop);
}

/* This comes first, because a member that has stopped can't write. */
static void signals_on_keys(void *arg)
{
	struct signals *signals = arg;
	const struct signals_env *env = &signals->env;

	if (wing_owes_keys(*env->wing) && loop_now(env->rt->loop) < signals->keys_by)
		loop_timer_after(signals->keys, LOOK_AGAIN);
	else
		signals_stop(signals);
}

/* SIGUSR1 says that the server shuts down. After the other signals the agent may be back in a moment. */
static void signals_on_terminate(int signo, void *arg)
{
	struct signals *signals = arg;
	const struct signals_env *env = &signals->env;
	const bool shuts_down = signo == SIGUSR1;

	if (env->rt->stopping) {
		if (signo == SIGTERM && signals->term_follows)
			signals->term_follows = false;
		else if (!shuts_down)
			loop_stop(env->rt->loop);
		return;
	}
	env->rt->stopping = true;
	signals->shuts_down = signals->term_follows = shuts_down;
	log_info("agent", "stopping (%s)",
		shuts_down ? "the server is shutting down" : strsignal(signo));
	notify_send("STOPPING=1");
	/* a join that was completed now would replace the member that is being stopped */
	commands_stop(env->commands);
	api_server_drain(env->api);
	signals->keys_by = signals_latest_end(env);
	if (wing_owes_keys(*env->wing)) {
		database_set_finishing(env->database, true);
		wing_hurry_keys(*env->wing);
	}
	signals_on_keys(signals);
}

static void log_difference(
	const char *option, const char *was, const char *is, bool at_once, void *arg)
{
	struct runtime *rt = arg;
	const struct err before = rt->needs_restart;

	if (!at_once)
		err_set(&rt->needs_restart, 0, "%s%s%s", before.text, *before.text ? ", " : "",
			option);
	log_info("conf", "%s: %s -> %s%s", option, was, is,
		at_once ? "" : " (needs a restart of collectived)");
}

/* A reload of the configuration: the worker thread reads all files, the loop takes the result over. */
struct reload {
	struct signals *signals; /* not for the worker thread */
	char *path;
	bool must_exist;
	char *log_target; /* it can't change, but its file is opened again, as after a rotation */
	struct conf *fresh;
	char *password; /* from its etcd.password_file; NULL: it has none */
	struct conf_problems problems;
	int log_fd;
	struct err log_err;
};

static int reload_run(void *data, struct err *err)
{
	struct reload *reload = data;
	int rc = conf_load(&reload->fresh, reload->path, reload->must_exist, &reload->problems);

	if (rc < 0)
		return err_set(err, rc, "keeping the current configuration");
	if (reload->fresh->etcd.password_file) {
		rc = etcdconf_read_password(
			reload->fresh->etcd.password_file, &reload->password, err);
		if (rc < 0)
			return err_wrap(err, rc, "etcd.password_file");
	}
	if (conf_check_owner(CONF_LOG_TARGET, reload->log_target, &reload->log_err) == 0)
		reload->log_fd = logsink_open(reload->log_target, &reload->log_err);
	return 0;
}

static void reload_free(void *data)
{
	struct reload *reload = data;

	logsink_discard(reload->log_fd);
	conf_free(reload->fresh);
	secret_free(reload->password);
	free(reload->path);
	free(reload->log_target);
	free(reload);
}

/* Returns true if the password has changed. That of another user has to wait for the restart, like the user's name. */
static bool apply_password(const struct signals_env *env, const struct reload *reload)
{
	if (!reload->password || !env->parts->member ||
		!text_eq(env->rt->conf->etcd.user, reload->fresh->etcd.user))
		return false;
	return etcd_set_password(member_etcd(env->parts->member), reload->password);
}

static void apply_configuration(const struct signals_env *env, struct reload *reload)
{
	bool new_password = apply_password(env, reload);

	if (new_password)
		log_info("conf", "etcd.password_file has a new password");
	err_clear(&env->rt->needs_restart);
	if (!conf_diff(env->rt->conf, reload->fresh, log_difference, env->rt) && !new_password)
		log_info("conf", "reloaded, nothing has changed");
	conf_take_at_once(env->rt->conf, reload->fresh);
	if (reload->log_fd < 0)
		log_error("conf", "%s", reload->log_err.text);
	else
		logsink_use(reload->log_fd);
	reload->log_fd = -1;
	log_set_level(NULL, env->debug ? "debug" : env->rt->conf->log.level);
	env->reloaded(env->arg);
}

static void reload_begin(struct signals *signals);

static void signals_on_reloaded(int rc, const char *why, void *arg)
{
	struct reload *reload = arg;
	struct signals *signals = reload->signals;

	signals->reload = NULL;
	if (signals->reload_again) {
		reload_begin(signals);
		return;
	}
	for (size_t i = 0; i < reload->problems.n; i++)
		log_error("conf", "%s", reload->problems.at[i].text);
	if (rc < 0) {
		log_error("conf", "%s", why);
		err_set(&signals->env.rt->reload_error, rc, "%s",
			reload->problems.n ? reload->problems.at[0].text : why);
		return;
	}
	err_clear(&signals->env.rt->reload_error);
	apply_configuration(&signals->env, reload);
}

static void reload_begin(struct signals *signals)
{
	const struct signals_env *env = &signals->env;
	struct reload *reload;

	signals->reload_again = signals->reload != NULL;
	if (signals->reload)
		return;
	reload = xcalloc(1, sizeof(*reload));
	reload->signals = signals;
	reload->path = xstrdup(env->rt->config_path);
	/* A file that was named on the command line has to exist. */
	reload->must_exist = env->rt->config_path != conf_default_path;
	reload->log_target =
		xstrdup(*env->rt->conf->log.refused.text ? "stderr" : env->rt->conf->log.target);
	reload->log_fd = -1;
	signals->reload = worker_submit(
		env->rt->worker, reload_run, reload, reload_free, signals_on_reloaded, reload);
}

static void signals_on_hangup(int signo UNUSED, void *arg)
{
	reload_begin(arg);
}

static void signals_on_watchdog(void *arg)
{
	struct signals *signals = arg;

	notify_send("WATCHDOG=1");
	loop_timer_after(signals->watchdog, notify_watchdog_period());
}

static void hold_signals(int how)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGUSR1);
	sigprocmask(how, &set, NULL);
}

void signals_hold(void)
{
	hold_signals(SIG_BLOCK);
}

struct signals *signals_new(const struct signals_env *env)
{
	struct signals *s = xcalloc(1, sizeof(*s));

	s->env = *env;
	s->term = loop_signal_new(env->rt->loop, SIGTERM, signals_on_terminate, s);
	s->interrupt = loop_signal_new(env->rt->loop, SIGINT, signals_on_terminate, s);
	s->hangup = loop_signal_new(env->rt->loop, SIGHUP, signals_on_hangup, s);
	s->shutdown = loop_signal_new(env->rt->loop, SIGUSR1, signals_on_terminate, s);
	s->keys = loop_timer_new(env->rt->loop, "API keys at a stop", signals_on_keys, s);
	s->end = loop_timer_new(env->rt->loop, "end", signals_on_end, s);
	s->watchdog = loop_timer_new(env->rt->loop, "watchdog", signals_on_watchdog, s);
	if (notify_watchdog_period() != USEC_NEVER)
		loop_timer_after(s->watchdog, 0);
	hold_signals(SIG_UNBLOCK);
	return s;
}

void signals_detach(struct signals *s)
{
	if (s)
		shutdown_free(TAKE(s->handover));
}

void signals_free(struct signals *s)
{
	if (!s)
		return;
	/* another SIGTERM must not kill the agent while it frees its parts */
	hold_signals(SIG_BLOCK);
	loop_signal_free(s->term);
	loop_signal_free(s->interrupt);
	loop_signal_free(s->hangup);
	loop_signal_free(s->shutdown);
	loop_timer_free(s->watchdog);
	loop_timer_free(s->keys);
	loop_timer_free(s->end);
	worker_forget(s->reload);
	free(s);
}
