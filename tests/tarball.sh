#!/bin/sh
# tarball.sh BUILD: the release tarball of BUILD, a configured folder, has each file that git tracks, and passes
# `make check` as a packager runs it: in the source folder, and without root.
set -eu
build=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
scratch=$(mktemp -d "${TMPDIR:-/tmp}/tarball.XXXXXX")
trap 'rm -rf "$scratch"' EXIT

make -C "$build" -s --no-print-directory distdir distdir="$scratch/tree"
project_files >"$scratch/tracked"
count_in "not in the tarball" <<END
$(grep -vxF .gitignore "$scratch/tracked" | LC_ALL=C sort | LC_ALL=C comm -23 - "$scratch/tree/MANIFEST")
END
echo "$(wc -l <"$scratch/tree/MANIFEST") files in the tarball"

set --
if [ "$(id -u)" -eq 0 ]; then
	chown -R 65534:65534 "$scratch"
	set -- setpriv --reuid 65534 --regid 65534 --clear-groups
fi
cd "$scratch/tree"
if ! "$@" sh -c './configure CFLAGS=-O0 && make -j 2 && make -j 2 check' >"$scratch/log" 2>&1; then
	tail -n 60 "$scratch/log" test-suite.log || :
	found "./configure && make && make check has failed"
fi
grep -E '^# (TOTAL|PASS|SKIP|FAIL|ERROR):' "$scratch/log" || :
finish
