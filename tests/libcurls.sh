#!/bin/sh
# libcurls.sh FOLDER BUILD: runs the test programs that use libcurl, as built in BUILD, with an older and
# a newer libcurl than the installed one, and compiles the sources that use it with their headers. Both are
# fetched from other releases of Debian and unpacked in FOLDER; one that can't be had is skipped.
set -eu
top=$(cd "$(dirname "$0")/.." && pwd)
mkdir -p "$1"
all=$(cd "$1" && pwd)
build=$(cd "$2" && pwd)
# shellcheck source=etc/packaging/suites.sh
. "$top/etc/packaging/suites.sh"

TESTS="lib/io/test_http lib/io/test_https storage/etcd/test_client storage/etcd/test_watch"
SOURCES="http http_error http_hosts http_pool"
triplet=$(dpkg-architecture --query DEB_HOST_MULTIARCH)

# fetch PACKAGE SUITE...: the package of the first suite, with what it needs from any of them, and its
# headers. Its C library comes along only where it is newer than ours, which the programs were built with.
fetch() {
	package=$1
	shift
	packages_of "$@" && package_whole "$package" "$1" && package_alone "libcurl4-openssl-dev/$1" || return 1
	for libc in "$folder"/cache/archives/libc6_*.deb; do
		dpkg --compare-versions "$(dpkg-deb -f "$libc" Version)" gt \
			"$(dpkg-query -W -f '${Version}' libc6)" || rm "$libc"
	done
	version=$(dpkg-deb -f "$folder/cache/archives/$package"_*.deb Version)
	packages_unpack && echo "${version%%-*}" >"$folder/version"
}

# A program that needs a newer C library is started by the loader that belongs to it.
with_libraries() {
	loader=$(find "$folder/root" -name 'ld-linux*.so.*' | head -n 1)
	[ -n "$loader" ] || loader=$(ldd "$1" | sed -n 's/^[[:space:]]*\(\/[^ ]*ld-linux[^ ]*\).*/\1/p')
	"$loader" --library-path "$folder/root/usr/lib/$triplet:$folder/root/lib/$triplet:$(
		)/usr/lib/$triplet:/lib/$triplet" "$@"
}

# try NAME PACKAGE SUITE...: one line for each thing tried, which begins with passed, failed or skipped.
try() {
	folder=$all/$1
	shift
	if [ ! -e "$folder/version" ] && ! fetch "$@"; then
		echo "skipped: libcurl of $2 could not be fetched: $folder/apt.log"
		return
	fi
	version=$(cat "$folder/version")
	result=passed
	for source in $SOURCES; do
		"${CC:-gcc}" -fsyntax-only -std=gnu23 -Wall -Wextra -Werror -D_GNU_SOURCE -I"$build" \
			-I"$top/agent/lib" -I"$top" -I"$folder/root/usr/include/$triplet" \
			"$top/agent/lib/io/$source.c" >&2 || result=failed
	done
	echo "$result: libcurl $version: compiled with its headers"
	log=$folder/test.log
	for test in $TESTS; do
		result=passed
		with_libraries "$build/tests/unit/$test" >"$log" 2>&1 || result=failed
		[ $result = passed ] || cat "$log" >&2
		echo "$result: libcurl $version: $test: $(grep '^[0-9]*%: Checks: ' "$log")"
	done
}

export top_srcdir="$top" CK_TIMEOUT_MULTIPLIER=10
try older libcurl4 bullseye >"$all/older.out" &
try newer libcurl4t64 trixie-backports trixie >"$all/newer.out"
wait
cat "$all/older.out" "$all/newer.out"
count() {
	cat "$all/older.out" "$all/newer.out" | grep -c "^$1: " || :
}
echo "$(count passed) passed, $(count failed) failed, $(count skipped) skipped"
[ "$(count failed)" -eq 0 ]
