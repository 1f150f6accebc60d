#include "config.h"
#include "app/folder.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/log.h"
#include "base/num.h"
#include "base/text.h"
#include "conf/conf.h"
#include "hardware/setup.h"
#include "identity/relocate.h"
#include "io/clock.h"
#include "member/state.h"
#include "wire/json.h"

#define SETUP_MAX 16384

static int folder_relocate(struct err *warning, struct err *err)
{
	char stamp[NUM_STAMP_MAX];
	int rc;

	num_format_stamp(clock_wall(), stamp);
	rc = relocate(CONF_SHARED_FOLDER, CONF_PRIVATE_FOLDER, stamp, warning, err);
	return rc < 0 ? err_wrap(err, rc, "cannot move the agent's files to " CONF_PRIVATE_FOLDER)
		      : rc;
}

int folder_settle(struct conf *conf, struct err *err)
{
	struct err warning = {""};
	int rc;

	if (!conf_folder_may_move(conf))
		return 0;
	if (text_eq(conf->paths.config_dir, CONF_SHARED_FOLDER) && !setup_confluent_installed() &&
		!relocate_wanted(CONF_SHARED_FOLDER))
		return 0;
	rc = folder_relocate(&warning, err);
	if (*warning.text)
		log_warning("agent", "%s", warning.text);
	conf_find_folder(conf);
	if (rc < 0 && text_eq(conf->paths.config_dir, CONF_PRIVATE_FOLDER))
		return rc;
	if (rc < 0)
		log_warning("agent",
			"%s; they stay in " CONF_SHARED_FOLDER
			", where they conflict with confluent",
			err->text);
	else if (rc > 0)
		log_info("agent", "moved the agent's files from " CONF_SHARED_FOLDER
				  ", which is confluent's, to " CONF_PRIVATE_FOLDER);
	if (rc >= 0 && file_exists(CONF_SHARED_FOLDER "/hooks.d"))
		log_warning("hooks",
			"the hooks in " CONF_SHARED_FOLDER "/hooks.d are not run: move "
			"them to " CONF_PRIVATE_FOLDER "/hooks.d");
	err_clear(err);
	return 0;
}

int folder_move(const struct conf *conf)
{
	struct state *lock = NULL;
	struct err warning = {""}, err = {""};
	int rc = state_open(&lock, conf->paths.state_dir, &err);

	if (rc == 0 && conf_folder_may_move(conf))
		rc = folder_relocate(&warning, &err);
	state_close(lock);
	if (*warning.text)
		fprintf(stderr, "warning: %s\n", warning.text);
	if (rc < 0)
		fprintf(stderr, "%s\n", err.text);
	return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

int folder_print_setup(const struct conf *conf)
{
	CLEANUP(json_freep) json *setup = json_new_object();
	CLEANUP(buf_done) struct buf text = BUF_INIT(SETUP_MAX);
	bool moves = conf_folder_may_move(conf);

	json_set_str(setup, "folder", moves ? CONF_PRIVATE_FOLDER : conf->paths.config_dir);
	json_set_bool(
		setup, "moved", !moves || relocate_done(CONF_SHARED_FOLDER, CONF_PRIVATE_FOLDER));
	json_set_number(setup, "member_port", conf->member.port);
	json_set_number(setup, "confluent_port", conf->hardware.port);
	json_set_str(setup, "confluent_folder", conf->hardware.folder);
	json_set_str(setup, "socket", conf->hardware.socket);
	if (json_print(setup, &text) < 0)
		return EXIT_FAILURE;
	puts(buf_cstr(&text));
	return EXIT_SUCCESS;
}
