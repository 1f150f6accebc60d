# End-to-end tests on real etcd processes: `make check-e2e`, with E2E_FLAGS for pytest, e.g.
# E2E_FLAGS='-k takeover -x'. ETCD_35 may name a second, newer etcd to run a part of them on, and CONFLUENT
# an installed confluent for those that are marked `confluent`.
EXTRA_DIST += tests/e2e

# Where the programs are that are tested; `make distcheck INSTALLED_TO=FOLDER` leaves there what the
# release tarball installs.
E2E_FOLDER = $(abs_builddir)
COMMAND = $(E2E_FOLDER)/collective

# What tests preload into agents; libtool is not needed for it.
PRELOADED = tests/lib/slow_host.so tests/lib/clock_jump.so tests/lib/old_kernel.so tests/lib/rename_gate.so
EXTRA_DIST += $(PRELOADED:.so=.c)
CLEANFILES += $(PRELOADED)
tests/lib/slow_host.so: tests/lib/slow_host.c
tests/lib/clock_jump.so: tests/lib/clock_jump.c
tests/lib/old_kernel.so: tests/lib/old_kernel.c
tests/lib/rename_gate.so: tests/lib/rename_gate.c
$(PRELOADED):
	$(AM_V_CC)$(MKDIR_P) tests/lib && $(CC) -D_GNU_SOURCE -O1 -Wall -fPIC -shared -o $@ \
		$(srcdir)/$(@:.so=.c) -ldl

.PHONY: check-e2e
check-e2e: collectived collective $(PRELOADED)
	SLOW_HOST='$(abs_builddir)/tests/lib/slow_host.so' CLOCK_JUMP='$(abs_builddir)/tests/lib/clock_jump.so' \
		OLD_KERNEL='$(abs_builddir)/tests/lib/old_kernel.so' \
		COLLECTIVED='$(E2E_FOLDER)/collectived' COLLECTIVE='$(COMMAND)' \
		BUILD='$(abs_builddir)' CONFLUENT='$(CONFLUENT)' ETCD='$(ETCD)' ETCDCTL='$(ETCDCTL)' PYTHON='$(PYTHON)' \
		$(SHELL) $(srcdir)/tests/e2e/run.sh $(E2E_FLAGS)

installcheck-local:
	if test -n '$(INSTALLED_TO)'; then \
		cp '$(DESTDIR)$(sbindir)/collectived' '$(DESTDIR)$(bindir)/collective' '$(INSTALLED_TO)'; \
	fi
