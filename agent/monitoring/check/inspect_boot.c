/*
 * Finds out which boot files the installed confluent offers by TFTP, and whether its TFTP folder has them.
 *
 * Confluent has no request or variable for these names: they are literals in the module that answers PXE. So that module
 * is searched for them.
 */
#include "config.h"
#include "check/inspection.h"

#include <glob.h>
#include <regex.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"

#define PXE_MODULE "/opt/confluent/lib/python/confluent/discovery/protocols/pxe.py"
#define IPXE	   "/opt/confluent/lib/ipxe"
/* A literal such as b'confluent/x86_64/ipxe.efi'. The groups are the path and the architecture. */
#define BOOT_FILE "['\"](confluent/([a-z0-9_]+)/[A-Za-z0-9_.-]+)['\"]"
/* `osdeploy initialize -p` of every version installs it. */
#define COMMON_FILE "confluent/x86_64/ipxe.efi"
#define FILES_MAX   16

/* The files for other architectures than x86_64 are optional. Their names in IPXE contain the architecture. */
static bool architecture_is_installed(const char *architecture)
{
	CLEANUP(freep) char *pattern = xasprintf(IPXE "/*%s*", architecture);
	glob_t found = {};
	const bool any = glob(pattern, GLOB_NOSORT, NULL, &found) == 0;

	globfree(&found);
	return any || text_eq(architecture, "x86_64");
}

static char *match_text(const char *text, const regmatch_t *match)
{
	return xstrndup(text + match->rm_so, (size_t)(match->rm_eo - match->rm_so));
}

static void boot_files_search(const char *text, json *files)
{
	regmatch_t match[3];
	regex_t pattern;

	if (regcomp(&pattern, BOOT_FILE, REG_EXTENDED) != 0)
		return;
	while (json_count(files) < FILES_MAX &&
		regexec(&pattern, text, ARRAY_SIZE(match), match, 0) == 0) {
		CLEANUP(freep) char *path = match_text(text, &match[1]);
		CLEANUP(freep) char *architecture = match_text(text, &match[2]);

		if (!json_get(files, path) && architecture_is_installed(architecture))
			json_set_bool(files, path, true);
		text += match[0].rm_eo;
	}
	regfree(&pattern);
}

json *inspect_offered_files(void)
{
	CLEANUP(buf_done) struct buf module = BUF_INIT(SITE_FILE_MAX);
	json *files = json_new_object();

	if (inspect_read(&module, PXE_MODULE) == 0)
		boot_files_search(buf_cstr(&module), files);
	if (!json_first(files))
		json_set_bool(files, COMMON_FILE, true);
	return files;
}

/* Returns the folder that `osdeploy initialize -p` fills; NULL: there is none. */
static const char *tftp_folder(void)
{
	static const char *const folders[] = {
		"/tftpboot", "/var/lib/tftpboot", "/srv/tftpboot", "/srv/tftp"};

	for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
		if (file_exists(folders[i]))
			return folders[i];
	}
	return NULL;
}

static bool folder_has(const char *folder, const char *name)
{
	CLEANUP(freep) char *path = file_join(folder, name);

	return file_exists(path);
}

/* This runs every few seconds, so it sends no requests, which would fill the log of the TFTP server. */
void inspect_boot_files(struct inspection *in)
{
	const char *folder = tftp_folder();
	CLEANUP(json_freep) json *files = NULL;
	const json *file;

	if (!folder || !folder_has(folder, "confluent"))
		return;
	files = inspect_offered_files();
	json_foreach (file, files) {
		if (!folder_has(folder, json_name(file)))
			inspect_problem(in, "boot_files", "%s", json_name(file));
	}
}
