# The commands; all but main() is in a library, for the unit tests.
noinst_LIBRARIES += cli/libcli.a
cli_libcli_a_SOURCES = \
	cli/ask.c cli/ask.h \
	cli/assign.c cli/assign.h \
	cli/attributes.c \
	cli/backup.c cli/backup.h \
	cli/change.c \
	cli/check.c \
	cli/claim.c \
	cli/client.c cli/client.h \
	cli/commands.c cli/commands.h \
	cli/drain.c \
	cli/dump.c \
	cli/dump_export.c cli/dump_export.h \
	cli/dump_files.c cli/dump_files.h \
	cli/etcdctl.c \
	cli/hardware.c \
	cli/hardware_folder.c cli/hardware_folder.h \
	cli/hardware_import.c cli/hardware_import.h \
	cli/hardware_plan.c cli/hardware_plan.h \
	cli/hardware_read.c cli/hardware_read.h \
	cli/hardware_server.c cli/hardware_server.h \
	cli/hardware_settings.c cli/hardware_settings.h \
	cli/hardware_state.c cli/hardware_state.h \
	cli/hardware_steps.c cli/hardware_steps.h \
	cli/help.c \
	cli/history.c \
	cli/invite.c \
	cli/join.c \
	cli/managers.c \
	cli/migrate.c \
	cli/selection.c cli/selection.h \
	cli/nodeattrib.c \
	cli/nodes.c \
	cli/on.c \
	cli/peer.c cli/peer.h \
	cli/plan.c \
	cli/programs.c cli/programs.h \
	cli/progress.c cli/progress.h \
	cli/rebalance.c \
	cli/rescue.c \
	cli/restore.c \
	cli/restore_files.c cli/restore_files.h \
	cli/restore_parse.c cli/restore_parse.h \
	cli/restore_preview.c cli/restore_preview.h \
	cli/restore_repair.c cli/restore_repair.h \
	cli/restore_upload.c cli/restore_upload.h \
	cli/rows.c cli/rows.h \
	cli/secret.c \
	cli/session.c cli/session.h \
	cli/show.c \
	cli/show_attention.c cli/show_attention.h \
	cli/show_managers.c cli/show_managers.h \
	cli/show_hooks.c cli/show_hooks.h \
	cli/snapshot.c cli/snapshot.h \
	cli/status.c \
	cli/status_screen.c cli/status_screen.h \
	cli/target.c cli/target.h \
	cli/this_host.c cli/this_host.h \
	cli/typed.c cli/typed.h \
	cli/value.c cli/value.h \
	cli/verb.c cli/verb.h \
	cli/verbs.c \
	cli/watch.c \
	cli/output.c cli/output.h

bin_PROGRAMS += collective
collective_SOURCES = cli/main.c
collective_LDADD = cli/libcli.a agent/libagent.a $(CJSON_LIBS) $(PCRE2_LIBS) $(YAML_LIBS) -lpthread

# The commands for nodes and groups are the same binary, by other names: symbolic links beside it.
NODE_COMMANDS = nodeattrib nodegroupattrib nodelist nodegrouplist nodedefine nodegroupdefine \
	noderemove nodegroupremove noderename nodegrouprename
CLEANFILES += $(NODE_COMMANDS)

$(NODE_COMMANDS): collective$(EXEEXT)
	$(AM_V_GEN)rm -f $@ && $(LN_S) collective$(EXEEXT) $@

all-local: $(NODE_COMMANDS)

# What is installed in bin and sbin, and nothing else: for the demo.
.PHONY: programs
programs: collectived$(EXEEXT) collective$(EXEEXT) $(NODE_COMMANDS)

install-exec-hook:
	cd '$(DESTDIR)$(bindir)' && to=`echo collective | sed '$(transform)'`$(EXEEXT) && \
	for name in $(NODE_COMMANDS); do rm -f $$name && $(LN_S) $$to $$name || exit 1; done

uninstall-hook:
	for name in $(NODE_COMMANDS); do \
		rm -f '$(DESTDIR)$(bindir)'/$$name '$(DESTDIR)$(bashcompletiondir)'/$$name; \
	done
