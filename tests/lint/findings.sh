#!/bin/sh
# Each row of the table of findings has an id of its own, and a test that provokes it: a call of wait_finding() end to
# end, or of expect_finding() in a unit test, that names the id.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

# A row, and a call, may go on in the next line.
ids=$(tr '\n\t' '  ' <agent/logic/findings/findings.def | grep -oE 'FINDING\( *[A-Z0-9_]+, *"[^"]*"' | cut -d'"' -f2)
[ -n "$ids" ] || found "agent/logic/findings/findings.def has no rows"
tested=$(find tests/e2e tests/unit \( -name 'test_*.py' -o -name 'test_*.c' \) -exec cat {} + | tr '\n\t' '  ' |
	grep -oE '(wait|expect)_finding\([^")]*"[^"]*"' | cut -d'"' -f2)

count_in 'two rows have this id' <<END
$(printf '%s\n' "$ids" | sort | uniq -d)
END
count_in 'no test provokes this finding' <<END
$(printf '%s\n' "$ids" | grep -vxF -e "$tested")
END
finish
