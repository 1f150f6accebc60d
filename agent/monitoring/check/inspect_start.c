/*
 * Has confluent's own code read the files that it reads at its start, with its Python and as its user. A running confluent does
 * not notice a mistake in them, and no other parser accepts exactly what Python's do.
 *
 * Confluent does not sync its database, and never starts with a file of it that a power cut has damaged. For a follower that is
 * only a cache, which it loads anew at each start. So while it is down, the cache is tested too, and removed if it is damaged.
 */
#include "config.h"
#include "check/inspection.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"
#include "hardware/setup.h"
#include "hardware/unit_user.h"
#include "io/clock.h"
#include "wire/confluent_folder.h"

#define PROGRAM	   "/opt/confluent/bin/confluent"
#define MODULES	   "/opt/confluent/lib/python"
#define OUTPUT_MAX 4096

/* The exit status with which the script says that confluent would not start. */
enum { WOULD_FAIL = 3 };

/*
 * These are the steps of confluent.main.run() that read a file and change nothing. The agent's sandbox may disturb an import,
 * so only a missing module counts there. A step that a version of confluent lacks gives no verdict either.
 */
static const char script[] =
	"import sys\n"
	"def fail(subject, error):\n"
	"    sys.stdout.write(' '.join(('%s: %s' % (subject, error)).split())[:300])\n"
	"    sys.exit(3)\n"
	"def step(name, function, *arguments):\n"
	"    try:\n"
	"        function(*arguments)\n"
	"    except Exception as error:\n"
	"        fail('/etc/confluent/' + name, error)\n"
	"sys.path.append('" MODULES "')\n"
	"try:\n"
	"    from confluent.config import conf\n"
	"    step('service.cfg', conf.init_config)\n"
	"    from confluent import auth\n"
	"    step('authorization.yaml', auth.check_for_yaml)\n"
	"    from confluent import log, main\n"
	"except ImportError as error:\n"
	"    fail(sys.executable, error)\n"
	"step('service.cfg', log.TimedAndSizeRotatingFileHandler, '/', 'events')\n"
	"step('service.cfg', main._get_logdirectory)\n"
	"step('service.cfg', main._get_connector_config, 'http')\n"
	"step('service.cfg', main._get_connector_config, 'socket')\n"
	"main.configmanager.init_masterkey = lambda key: None\n"
	"step('service.cfg', main._initsecurity, conf.get_config())\n";

/*
 * Prints the names of the damaged files after it has removed them, and with them the nodes, groups and users, which refer to
 * each other. Each file is read in a child, because a damaged one can crash gdbm, and without a lock, which would fail a write
 * of a confluent that has just started. A file that the user may not read is not damaged.
 *
 * Only the archive proves that cfg/ is not confluent's own database. `enable` and `disable` rename these folders, so the script
 * enters cfg/ first, and asks for the proof last.
 */
static const char cache_script[] =
	"import dbm, glob, importlib, os, pickle, signal\n"
	"areas = ['nodes', 'nodegroups', 'users', 'usergroups']\n"
	"def read(name):\n"
	"    files = glob.glob(name + '*')\n"
	"    if files and all(os.access(one, os.R_OK) for one in files):\n"
	"        kind = dbm.whichdb(name)\n"
	"        stored = importlib.import_module(kind).open(name, 'ru' if kind == 'dbm.gnu' else "
	"'r')\n"
	"        for key in stored.keys():\n"
	"            key.decode(), pickle.loads(stored[key])\n"
	"def is_damaged(name):\n"
	"    if os.fork() == 0:\n"
	"        signal.alarm(30)\n"
	"        try:\n"
	"            read(name)\n"
	"            os._exit(0)\n"
	"        finally:\n"
	"            os._exit(1)\n"
	"    return os.wait()[1] != 0\n"
	"os.chdir('" CONFLUENT_FOLDER "/cfg')\n"
	"damaged = list(filter(is_damaged, areas + ['globals', 'collective']))\n"
	"if (damaged and not os.path.samefile('.', '" CONFLUENT_FOLDER "/" CONFLUENT_ARCHIVE
	"') and\n"
	"        not os.path.exists('" SETUP_SOCKET "')):\n"
	"    for name in [area for area in areas if area not in damaged] + damaged:\n"
	"        for one in glob.glob(name + '*'):\n"
	"            os.remove(one)\n"
	"    print(', '.join(damaged), end='')\n";

/* ---- whether anything has changed ---- */

static uint64_t stamp_of(const struct stat *st)
{
	return inspect_checksum(st->st_ino, &st->st_ctim, sizeof(st->st_ctim));
}

/* Confluent changes the folders in its own one all the time, so only files count there. */
static uint64_t stamp_of_files(const char *folder)
{
	CLEANUP(closedirp) DIR *dir = opendir(folder);
	uint64_t stamp = 0;
	const char *name;
	struct stat st;

	while ((name = inspect_next(dir))) {
		if (fstatat(dirfd(dir), name, &st, 0) == 0 && !S_ISDIR(st.st_mode))
			stamp += stamp_of(&st);
	}
	return stamp;
}

static uint64_t start_stamp(const struct inspection *in, uid_t uid, bool with_cache)
{
	uint64_t stamp = uid + stamp_of_files(in->etc);
	struct stat st;

	if (with_cache)
		stamp += stamp_of_files(CONFLUENT_FOLDER "/cfg");
	if (stat(PROGRAM, &st) == 0)
		stamp += stamp_of(&st);
	return stamp;
}

/* ---- the script ---- */

/* Without CAP_KILL nobody could end a process of another user, so it ends itself. The alarm outlasts execve(). */
[[noreturn]] static void child_run(
	const char *const *argv, const struct passwd *user, int output, unsigned seconds)
{
	static const char *const environment[] = {
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", NULL};
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
		dup2(null, STDERR_FILENO) < 0 || initgroups(user->pw_name, user->pw_gid) < 0 ||
		setresgid(user->pw_gid, user->pw_gid, user->pw_gid) < 0 ||
		setresuid(user->pw_uid, user->pw_uid, user->pw_uid) < 0)
		_exit(EXIT_FAILURE);
	alarm(seconds);
	(void)execve(argv[0], (char *const *)(void *)argv, (char *const *)(void *)environment);
	dprintf(STDOUT_FILENO, "%s: %s", argv[0], strerror(errno));
	_exit(WOULD_FAIL);
}

/* python: the interpreter, and its option or NULL. Returns the exit status, or a negative errno. */
static int script_run(const struct inspection *in, const char *const python[static 2],
	const char *text, const struct passwd *user, struct buf *output)
{
	const char *const with_option[] = {python[0], python[1], "-c", text, NULL};
	const char *const plain[] = {python[0], "-c", text, NULL};
	const char *const *argv = python[1] ? with_option : plain;
	const usec_t left = usec_max(in->until - clock_boot(), 0);
	int ends[2], status;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	pid = fork();
	if (pid == 0)
		child_run(argv, user, ends[1], (unsigned)(left / USEC_PER_SEC) + 1);
	close(ends[1]);
	(void)file_read_fd(ends[0], argv[0], output, NULL);
	close(ends[0]);
	if (pid < 0 || waitpid(pid, &status, 0) < 0)
		return -ECHILD;
	return WIFEXITED(status) ? WEXITSTATUS(status) : -ETIMEDOUT;
}

/* The first line of a script has the interpreter, and at most one argument. False: it is not a script of Python. */
static bool find_python(struct buf *program, const char *python[static 2])
{
	char *rest;

	if (inspect_read(program, PROGRAM) < 0 || !text_starts(buf_cstr(program), "#!"))
		return false;
	rest = program->data + strlen("#!");
	*strchrnul(rest, '\n') = '\0';
	if (!strstr(rest, "python"))
		return false;
	python[0] = text_take_word(&rest, " \t");
	python[1] = text_take_word(&rest, " \t");
	return true;
}

static void discard_damaged_cache(
	struct inspection *in, const char *const python[static 2], const struct passwd *user)
{
	CLEANUP(buf_done) struct buf output = BUF_INIT(OUTPUT_MAX);
	const int status = script_run(in, python, cache_script, user, &output);

	if (status == 0 && output.len)
		json_set_str(in->report, "discarded", buf_cstr(&output));
	/* Without a stamp, the next inspection tries again. */
	if (status != 0)
		json_remove(in->report, "stamp");
}

void inspect_start(struct inspection *in)
{
	CLEANUP(buf_done) struct buf program = BUF_INIT(SITE_FILE_MAX);
	CLEANUP(buf_done) struct buf output = BUF_INIT(OUTPUT_MAX);
	const struct passwd *user;
	const bool with_cache = setup_follower_is_down() &&
				file_exists(CONFLUENT_FOLDER "/" CONFLUENT_ARCHIVE) &&
				file_exists(CONFLUENT_FOLDER "/cfg");
	const char *python[2];
	uid_t uid;
	gid_t gid;
	int status;

	if (!find_python(&program, python) ||
		unit_user_find("", "confluent.service", &uid, &gid) < 0)
		return;
	inspect_set_checksum(in->report, "stamp", "", start_stamp(in, uid, with_cache));
	if (json_equal(json_get(in->report, "stamp"), json_get(in->order, "stamp")))
		return;
	/* cppcheck-suppress getpwuidCalled ; this process has one thread */
	user = getpwuid(uid);
	if (user && with_cache)
		discard_damaged_cache(in, python, user);
	status = user ? script_run(in, python, script, user, &output) : -ENOENT;
	json_set_bool(in->report, "rehearsed", true);
	if (status == WOULD_FAIL)
		inspect_problem(in, "start", "%s", buf_cstr(&output));
	else if (status < 0)
		inspect_problem(in, "unreadable", "%s: %s", python[0], strerror(-status));
	else if (status > 0)
		inspect_problem(in, "unjudged", "%s exited with status %d", python[0], status);
}
