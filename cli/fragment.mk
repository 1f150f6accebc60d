# The commands; all but main() is in a library, for the unit tests.
noinst_LIBRARIES += cli/libcli.a
cli_libcli_a_SOURCES = cli/verbs.c
include cli/frame/fragment.mk
include cli/nodes/fragment.mk
include cli/members/fragment.mk
include cli/managers/fragment.mk
include cli/backup/fragment.mk
include cli/status/fragment.mk
include cli/enable/fragment.mk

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
