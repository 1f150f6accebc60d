#include "config.h"
#include "cli/enable/hardware_inherited.h"

#include <errno.h>

#include "base/file.h"
#include "base/mem.h"
#include "cli/backup/restore_groups.h"

/* The database consists of Python's pickles. Loading one can run code, so this runs as confluent's user. */
static const char program[] =
	"import base64, dbm, json, os, pickle, sys\n"
	"database, path = sys.argv[1] + '/nodes', sys.argv[2] + '/main.json'\n"
	"if not dbm.whichdb(database):\n"
	"    sys.exit()\n"
	"with open(path) as f:\n"
	"    dump = json.load(f)\n"
	"def source(name, item):\n"
	"    group = item.pop('inheritedfrom')\n"
	"    if 'expression' in item:\n"
	"        item = {'expression': item['expression']}\n"
	"    if 'cryptvalue' in item:\n"
	"        parts = map(base64.b64encode, item['cryptvalue'])\n"
	"        item['cryptvalue'] = b'!'.join(parts).decode()\n"
	"    current = dump['nodegroups'].get(group, {}).get(name)\n"
	"    return group if item == current else item\n"
	"with dbm.open(database, 'r') as stored:\n"
	"    for node, entry in dump.get('nodes', {}).items():\n"
	"        entry['" RESTORE_INHERITED "'] = {\n"
	"            name: source(name, item)\n"
	"            for name, item in pickle.loads(stored[node]).items()\n"
	"            if isinstance(item, dict) and 'inheritedfrom' in item}\n"
	"os.umask(0o77)\n"
	"with open(path + '.part', 'w') as f:\n"
	"    json.dump(dump, f, sort_keys=True)\n"
	"os.rename(path + '.part', path)\n";

int hardware_add_inherited(
	const struct hardware_folder *f, const char *database, const char *dump, struct err *err)
{
	CLEANUP(freep) char *python = server_find("python3", "/usr/bin");
	CLEANUP(freep) char *path = file_join(f->path, database);
	const char *const words[] = {python, "-Ic", program, path, dump, NULL};

	if (!python)
		return err_set(err, -ENOENT, "python3 is not installed");
	/* The usual error would quote the whole program. */
	if (server_do_as(&f->user, words, NULL) < 0)
		return err_set(err, -EIO, "%s cannot read %s/nodes", python, path);
	return 0;
}
