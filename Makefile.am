# One Makefile for the whole tree; each folder adds its part in a fragment.
ACLOCAL_AMFLAGS = -I m4
# An #include names folder and file, not the wing: "base/err.h".
WING_CPPFLAGS = -I$(top_srcdir)/agent/lib -I$(top_srcdir)/agent/logic -I$(top_srcdir)/agent/helpers \
	-I$(top_srcdir)/agent/storage -I$(top_srcdir)/agent/membership -I$(top_srcdir)/agent/hosting \
	-I$(top_srcdir)/agent/access -I$(top_srcdir)/agent/confluent -I$(top_srcdir)/agent/monitoring \
	-I$(top_srcdir)/agent/operations -I$(top_srcdir)/agent
AM_CPPFLAGS = $(WING_CPPFLAGS) -I$(top_srcdir) -D_GNU_SOURCE \
	-DSYSCONFDIR='"$(sysconfdir)"' -DLOCALSTATEDIR='"$(localstatedir)"' -DRUNDIR='"/run"' \
	-DPKGDATADIR='"$(pkgdatadir)"' -DSBINDIR='"$(sbindir)"' \
	$(CURL_CFLAGS) $(CJSON_CFLAGS) $(SSL_CFLAGS) $(CRYPTO_CFLAGS) $(CRYPT_CFLAGS) $(CONFIG_CFLAGS) \
	$(EVENT_CFLAGS) $(LMDB_CFLAGS) $(PCRE2_CFLAGS) $(MSGPACK_CFLAGS) $(YAML_CFLAGS)

bin_PROGRAMS =
sbin_PROGRAMS =
noinst_LIBRARIES =
noinst_PROGRAMS =
EXTRA_PROGRAMS =
check_PROGRAMS =
check_LIBRARIES =
check_SCRIPTS =
dist_man_MANS =
dist_doc_DATA =
TESTS =
EXTRA_DIST = bootstrap README.md .clang-format .ci/run tests/demo.sh tests/fetch-etcd.sh tests/fresh.sh \
	tests/libcurls.sh tests/packages.sh tests/release.sh tests/released.sh tests/tarball.sh \
	tests/lib/lsan.supp
CLEANFILES =
BUILT_SOURCES =

# Every test may know where the sources and the tools are. A busy machine makes no test fail: Check's
# own limit of four seconds a case is there for what hangs.
TEST_EXTENSIONS = .sh
SH_LOG_COMPILER = $(SHELL)
AM_TESTS_ENVIRONMENT = \
	top_srcdir='$(top_srcdir)'; abs_top_srcdir='$(abs_top_srcdir)'; \
	top_builddir='$(top_builddir)'; ETCD='$(ETCD)'; ETCDCTL='$(ETCDCTL)'; PYTHON='$(PYTHON)'; \
	CK_TIMEOUT_MULTIPLIER=10; export CK_TIMEOUT_MULTIPLIER; \
	LSAN_OPTIONS=suppressions=$(abs_top_srcdir)/tests/lib/lsan.supp:print_suppressions=0; \
	export top_srcdir abs_top_srcdir top_builddir ETCD ETCDCTL PYTHON LSAN_OPTIONS;

include agent/fragment.mk
include cli/fragment.mk
include etc/fragment.mk
include etc/packaging/fragment.mk
include docs/fragment.mk
include tests/lib/fragment.mk
# The longest tests first: side by side, none is left for the end.
include tests/sim/fragment.mk
include tests/fuzz/fragment.mk
include tests/unit/fragment.mk
include tests/lint/fragment.mk
include tests/e2e/fragment.mk
include tests/bench/fragment.mk

# `make check` is for packagers: some minutes, without root or linters. CHECK_ALL=1 or TESTS=… select others. The target's
# name is in a variable, because automake would otherwise leave out its own rule.
PACKAGER_TESTS = $(filter-out $(addprefix tests/unit/,$(LONG_UNIT_TESTS)),$(UNIT_TESTS))
PACKAGER_TARGET = $(if $(CHECK_ALL)$(filter-out file,$(origin TESTS)),,check)
$(PACKAGER_TARGET): AM_MAKEFLAGS += check_PROGRAMS='$(PACKAGER_TESTS)' TESTS='$(PACKAGER_TESTS)'

.PHONY: check-all
check-all:
	$(MAKE) $(AM_MAKEFLAGS) check CHECK_ALL=1

# For a build with sanitizers, in which the mutations of the simulation take minutes. The lints are in check-lints.
.PHONY: check-sanitized
check-sanitized:
	$(MAKE) $(AM_MAKEFLAGS) check \
		TESTS='$(filter-out $(lint_tests) tests/sim/mutations.sh,$(TESTS))'

# The unit tests that need no server and wait for no deadline.
SHORT_TESTS = $(filter tests/unit/logic/% tests/unit/cli/% \
	$(foreach folder,base conf log trust wire,tests/unit/lib/$(folder)/%),$(UNIT_TESTS))
.PHONY: short-tests check-short
short-tests: $(SHORT_TESTS)
check-short:
	$(MAKE) $(AM_MAKEFLAGS) check check_PROGRAMS='$(SHORT_TESTS)' TESTS='$(SHORT_TESTS)'

# The unit tests and the lints, not what is simulated or replayed.
.PHONY: check-quick
check-quick:
	$(MAKE) $(AM_MAKEFLAGS) check \
		check_PROGRAMS='$(filter tests/unit/%,$(check_PROGRAMS))' \
		TESTS='$(filter tests/unit/% tests/lint/%,$(TESTS))'
