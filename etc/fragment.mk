# Files that are installed with the programs: sample configuration, systemd units, completion, shell profiles, hooks, procedures.
ETC_MADE = etc/collective.conf etc/collectived.service etc/collectived-etcd.service etc/collectived-etcd.timer \
	etc/collectived-bridge.service etc/collectived-guard.service etc/collectived-hook@.service etc/tmpfiles.conf \
	etc/profile/zz-collective.sh etc/profile/zz-collective.csh etc/profile/typed \
	etc/keepalived/floating/keepalived.conf
EXTRA_DIST += $(ETC_MADE:=.in) etc/collectived-etcd.socket etc/collectived-hook.socket etc/sysusers.conf etc/firewalld.xml
CLEANFILES += $(ETC_MADE)

$(ETC_MADE): %: %.in Makefile
	$(AM_V_GEN)$(MKDIR_P) $(@D) && $(SED) \
		-e 's,@sysconfdir[@],$(sysconfdir),g' \
		-e 's,@localstatedir[@],$(localstatedir),g' \
		-e 's,@pkgdatadir[@],$(pkgdatadir),g' \
		-e 's,@keepaliveddir[@],$(keepaliveddir),g' \
		-e 's,@NODE_COMMANDS[@],$(NODE_COMMANDS),g' \
		-e 's,@mandir[@],$(mandir),g' \
		-e 's,@bindir[@],$(bindir),g' \
		-e 's,@sbindir[@],$(sbindir),g' $< > $@

# Administrators enable them with links in hooks.d.
hooksdir = $(pkgdatadir)/hooks
dist_hooks_SCRIPTS = etc/hooks/conserver etc/hooks/open-console etc/hooks/prometheus
dist_pkgdata_SCRIPTS = etc/keepalived/floating-certificate etc/procedures/nightly-archive etc/procedures/reboot-in-turn
# SELinux lets only the scripts in this folder use the agent's socket.
keepaliveddir = $(exec_prefix)/libexec/keepalived
dist_keepalived_SCRIPTS = etc/keepalived/collective-serves-nodes
floatingdir = $(pkgdatadir)/floating
floating_DATA = etc/keepalived/floating/keepalived.conf
dist_floating_DATA = etc/keepalived/floating/apache.conf etc/keepalived/floating/nginx.conf
pkgdata_SCRIPTS = etc/profile/typed
TYPED_COMMANDS = collective $(NODE_COMMANDS) man
# They take no options.
AM_INSTALLCHECK_STD_OPTIONS_EXEMPT = $(dist_hooks_SCRIPTS) $(dist_pkgdata_SCRIPTS) $(pkgdata_SCRIPTS) \
	$(dist_keepalived_SCRIPTS)
doc_DATA = etc/collective.conf
# `collective hardware enable` puts one of them into place.
dist_pkgdata_DATA = etc/confluent.service.conf etc/confluent-follower.service.conf
dist_pkgdata_DATA += etc/prometheus-alerts.yml etc/playbook.yml
systemdsystemunit_DATA = etc/collectived.service etc/collectived-etcd.service etc/collectived-etcd.socket \
	etc/collectived-etcd.timer etc/collectived-guard.service etc/collectived-hook@.service \
	etc/collectived-hook.socket etc/collectived-bridge.service
dist_bashcompletion_DATA = etc/completion/collective
# If the prefix is not /usr, shells read them only if /etc/profile.d has links to them.
profiledir = $(sysconfdir)/profile.d
dist_profile_DATA = etc/profile/collective.sh etc/profile/collective.csh
profile_DATA = etc/profile/zz-collective.sh etc/profile/zz-collective.csh

# With confluent, zz-collective.sh puts this hierarchy first. A link would break where a package compresses the pages.
firstmandir = $(pkgdatadir)/man/man1
firstman_DATA = docs/man/collective.1
# firewalld reads /usr/lib and /etc, but not /usr/local.
firewallddir = $(if $(filter /usr,$(prefix)),/usr/lib,$(sysconfdir))/firewalld/services

# bash loads the file that has the name of the command; all commands share one. The links in bin and typed.d are for
# zz-collective.sh.
install-data-hook:
	$(MKDIR_P) '$(DESTDIR)$(pkgdatadir)/bin' && rm -f '$(DESTDIR)$(pkgdatadir)/bin/collective'
	$(LN_S) '$(bindir)'/`echo collective | sed '$(transform)'`$(EXEEXT) '$(DESTDIR)$(pkgdatadir)/bin/collective'
	$(MKDIR_P) '$(DESTDIR)$(pkgdatadir)/typed.d'
	cd '$(DESTDIR)$(pkgdatadir)/typed.d' && for name in $(TYPED_COMMANDS); do \
		rm -f $$name && $(LN_S) ../typed $$name || exit 1; \
	done
	cd '$(DESTDIR)$(bashcompletiondir)' && for name in $(NODE_COMMANDS); do \
		rm -f $$name && $(LN_S) collective $$name || exit 1; \
	done

# An existing configuration belongs to the administrator: an installation does not replace it, and it is
# removed only if it is still the sample.
install-data-local: etc/collective.conf etc/tmpfiles.conf
	$(MKDIR_P) '$(DESTDIR)$(sysusersdir)' '$(DESTDIR)$(tmpfilesdir)' '$(DESTDIR)$(sysconfdir)/confluent' \
		'$(DESTDIR)$(firewallddir)'
	$(INSTALL_DATA) '$(srcdir)/etc/firewalld.xml' '$(DESTDIR)$(firewallddir)/collective.xml'
	$(INSTALL_DATA) '$(srcdir)/etc/sysusers.conf' '$(DESTDIR)$(sysusersdir)/collective.conf'
	$(INSTALL_DATA) etc/tmpfiles.conf '$(DESTDIR)$(tmpfilesdir)/collective.conf'
	test -e '$(DESTDIR)$(sysconfdir)/confluent/collective.conf' || \
		$(INSTALL_DATA) etc/collective.conf '$(DESTDIR)$(sysconfdir)/confluent/collective.conf'

# confluent can't work for an agent that is gone.
uninstall-local: etc/collective.conf
	if test -z '$(DESTDIR)' && test -e /etc/systemd/system/confluent.service.d/collective.conf; then \
		echo 'first give confluent its own place back: make install, collective hardware disable' >&2; exit 1; \
	fi
	rm -f '$(DESTDIR)$(pkgdatadir)/bin/collective' '$(DESTDIR)$(firewallddir)/collective.xml'
	rm -f $(TYPED_COMMANDS:%='$(DESTDIR)$(pkgdatadir)/typed.d/%')
	rm -f '$(DESTDIR)$(sysusersdir)/collective.conf' '$(DESTDIR)$(tmpfilesdir)/collective.conf'
	if cmp -s etc/collective.conf '$(DESTDIR)$(sysconfdir)/confluent/collective.conf'; then \
		rm -f '$(DESTDIR)$(sysconfdir)/confluent/collective.conf'; \
		rmdir '$(DESTDIR)$(sysconfdir)/confluent' 2>/dev/null || :; \
	fi
