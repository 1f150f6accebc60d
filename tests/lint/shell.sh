#!/bin/sh
# Shell scripts pass shellcheck.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
command -v shellcheck >/dev/null 2>&1 || skip "no shellcheck: the scripts are not checked"

files=$(project_files) || exit 99
# By name or by first line, so that no script is missed wherever it lies.
# shellcheck disable=SC2086
scripts=$(awk 'FILENAME ~ /\.sh$/ || /^#!.*[\/ ](ba|da)?sh( |$)/ { print FILENAME } { nextfile }' $files) || exit 99
# shellcheck disable=SC2046
shellcheck -x $(echo "$scripts" | grep -v '^etc/profile/') >&2 || found "shellcheck has findings"
# A login shell reads these, so they have no first line that names one.
shellcheck -s sh etc/profile/*.sh etc/profile/*.sh.in etc/profile/typed.in >&2 || found "shellcheck has findings in etc/profile"
finish
