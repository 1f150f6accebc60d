#!/bin/sh
# tarball.sh BUILD: the release tarball of BUILD, a configured folder, has each file that git tracks. This compiles
# nothing; `make distcheck` proves that the tarball builds.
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
finish
