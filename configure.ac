dnl collective: a coordination agent for HPC management servers.
AC_PREREQ([2.69])
AC_INIT([collective], [0.10.0])
AC_CONFIG_SRCDIR([agent/app/main.c])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIRS([m4])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects dist-xz no-dist-gzip std-options -Wall -Wno-portability])
AM_SILENT_RULES([yes])

# The agent's files are where administrators look for them, unless told otherwise.
AS_IF([test "x$prefix" = xNONE && test "x$sysconfdir" = 'x${prefix}/etc'], [sysconfdir=/etc])
AS_IF([test "x$prefix" = xNONE && test "x$localstatedir" = 'x${prefix}/var'], [localstatedir=/var])

AC_USE_SYSTEM_EXTENSIONS
AC_PROG_CC
AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_MKDIR_P
AC_PROG_SED
AC_PROG_LN_S
AC_SYS_LARGEFILE
PKG_PROG_PKG_CONFIG([0.29])
PKG_INSTALLDIR

AC_COMPILE_IFELSE([AC_LANG_SOURCE([[
#if __GNUC__ < 16 && __clang_major__ < 22
#error too old
#endif
]])], [], [AC_MSG_ERROR([$CC is too old: set CC to GCC 16 or clang 22, or a later version])])
AC_CHECK_TYPE([unsigned __int128], [], [AC_MSG_ERROR([a 64-bit platform is required, with 128-bit integers])])
AC_CHECK_FUNC([fcntl64], [], [AC_MSG_ERROR([glibc 2.28 is required])])

PKG_CHECK_MODULES([CURL], [libcurl >= 7.76])
PKG_CHECK_MODULES([CJSON], [libcjson >= 1.7.14])
PKG_CHECK_MODULES([CRYPTO], [libcrypto >= 3.0.0])
PKG_CHECK_MODULES([CRYPT], [libxcrypt >= 4.1])
PKG_CHECK_MODULES([SSL], [libssl >= 3.0.0])
PKG_CHECK_MODULES([CONFIG], [libconfig >= 1.5])
PKG_CHECK_MODULES([EVENT], [libevent_core >= 2.1.8 libevent_extra >= 2.1.8])
PKG_CHECK_MODULES([LMDB], [lmdb >= 0.9.21])
PKG_CHECK_MODULES([PCRE2], [libpcre2-8 >= 10.30])
dnl Version 6 has renamed the package.
PKG_CHECK_MODULES([MSGPACK], [msgpack-c], [], [PKG_CHECK_MODULES([MSGPACK], [msgpack >= 3.1])])
PKG_CHECK_MODULES([YAML], [yaml-0.1 >= 0.1.7])
PKG_CHECK_MODULES([CHECK], [check >= 0.15], [have_check=yes], [have_check=no])
AM_CONDITIONAL([HAVE_CHECK], [test "x$have_check" = xyes])

CO_FLAGS
CO_SANITIZERS
CO_FUZZERS
CO_COVERAGE
CO_SYSTEMD
CO_TEST_TOOLS

AC_CONFIG_FILES([Makefile])
AC_OUTPUT

AS_ECHO(["
  $PACKAGE_NAME $PACKAGE_VERSION

  compiler             $CC
  C flags              $CFLAGS
  warnings as errors   $co_werror
  sanitizers           $co_sanitizers
  fuzzers              $co_fuzzers
  coverage             $co_coverage
  unit tests (Check)   $have_check
  etcd for the tests   $ETCD
  pytest for the tests $co_pytest
  configuration in     $sysconfdir/confluent
  systemd units in     $systemdsystemunitdir
"])
