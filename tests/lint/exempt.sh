#!/bin/sh
# The list of files that cppcheck and flake8 skip only shrinks, and names no file that is gone: a new file with that
# name would be skipped.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

limit=1070
files=$(grep -v '^#' tests/lint/exempt.txt) || exit 99
count=0
for file in $files; do
	[ -f "$file" ] || found "tests/lint/exempt.txt: there is no $file: rename or delete its line"
	count=$((count + 1))
done
[ "$count" -le "$limit" ] || found "tests/lint/exempt.txt has grown to $count files: new files are not exempt"
[ "$count" -ge "$limit" ] || found "tests/lint/exempt.txt has shrunk: set limit=$count in tests/lint/exempt.sh"
finish
