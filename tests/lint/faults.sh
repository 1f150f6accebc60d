#!/bin/sh
# Every scenario in tests/e2e/FAULTS.md names a test that exists, and every test of a fault (test_fN_...) is in the row
# of that fault.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
scratch=$(mktemp -d "${TMPDIR:-/tmp}/faults.XXXXXX") || exit 99
trap 'rm -rf "$scratch"' EXIT

scenarios=tests/e2e/FAULTS.md

# "F1 test_name", one a line.
sed -n 's/^| \(F[0-9]*\) /\1 /p' "$scenarios" |
	awk '{ row = $1; while (match($0, /`test_[a-z0-9_]+`/)) {
		print row, substr($0, RSTART + 1, RLENGTH - 2); $0 = substr($0, RSTART + RLENGTH) } }' |
	sort -u >"$scratch/told"
sed -n 's/^def \(test_f\([0-9]*\)_[a-z0-9_]*\)(.*/F\2 \1/p' tests/e2e/*/test_*.py | sort -u >"$scratch/there"
[ -s "$scratch/there" ] || found "no tests of faults in tests/e2e"

count_in "in $scenarios, but no such test" <<END
$(comm -23 "$scratch/told" "$scratch/there")
END
count_in "a test that is not in its row of $scenarios" <<END
$(comm -13 "$scratch/told" "$scratch/there")
END
count_in "a scenario without a test" <<END
$(grep '^| ' "$scenarios" | grep -vE '^\| fault \||test_[a-z]')
END
count_in "named in $scenarios, but missing" <<END
$(grep -oE '[a-z0-9_/]*test_[a-z0-9_.]{4,}' "$scenarios" | sort -u | while IFS= read -r name; do
	[ -f "$name" ] || grep -q "^def $name(" tests/e2e/*/test_*.py || echo "$name"
done)
END
finish
