#include "config.h"
#include "cli/enable/hardware_accounts.h"

#include <errno.h>

#include "base/mem.h"

/* The database consists of Python's pickles, so this runs as confluent's user. The secrets of the dump are encrypted with
 * confluent's master key already. */
static const char program[] =
	"import base64, dbm, json, pickle, sys\n"
	"with open(sys.argv[2] + '/main.json', 'rb') as f:\n"
	"    dump = json.load(f)\n"
	"def stored_form(value):\n"
	"    if isinstance(value, dict) and 'cryptvalue' in value:\n"
	"        parts = value['cryptvalue'].split('!')\n"
	"        return {'cryptvalue': tuple(map(base64.b64decode, parts))}\n"
	"    return value\n"
	"for area in filter(dump.get, ('users', 'usergroups')):\n"
	"    with dbm.open(sys.argv[1] + '/' + area, 'w') as stored:\n"
	"        for name, entry in dump[area].items():\n"
	"            record = pickle.loads(stored[name])\n"
	"            missing = {key: stored_form(entry[key]) for key in entry if key not in "
	"record}\n"
	"            if missing:\n"
	"                stored[name] = pickle.dumps({**record, **missing})\n";

int hardware_complete_accounts(
	const struct server_user *user, const char *database, const char *dump, struct err *err)
{
	CLEANUP(freep) char *python = server_find("python3", "/usr/bin");
	const char *const words[] = {python, "-Ic", program, database, dump, NULL};

	if (python && server_do_as(user, words, NULL) == 0)
		return 0;
	return err_set(err, -EIO,
		"python3 cannot write %s, so users have only the attributes that confluentdbutil "
		"restores",
		database);
}
