#!/bin/sh
# The wings are as the table in architecture.md has them (includes.awk); neither the folders of a wing nor the
# files of app/ form a cycle; struct agent is private to app/; logic/ names no library and does no I/O.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
scratch=$(mktemp -d "${TMPDIR:-/tmp}/includes.XXXXXX") || exit 99
trap 'rm -rf "$scratch"' EXIT

: >"$scratch/edges"
# shellcheck disable=SC2046
awk -v edges="$scratch/edges" -f tests/lint/includes.awk docs/internals/architecture.md $(product_files) \
	>"$scratch/findings" || found "includes.awk failed"
count_in includes <"$scratch/findings"
tsort "$scratch/edges" >/dev/null || found "these include each other in a cycle"

# shellcheck disable=SC2046
count_in 'struct agent is private to app/' <<END
$(grep -nE 'struct agent([^A-Za-z0-9_]|$)' $(product_files | grep -v '^agent/app/'))
END

# shellcheck disable=SC2046
awk -f tests/lint/strip.awk $(find agent/logic -name '*.[ch]') </dev/null >"$scratch/pure"
[ -s "$scratch/pure" ] || found "no sources in agent/logic"
count_in 'a pure folder names a library' <<END
$(grep -iE '[^a-z](curl|cjson|event2|evutil|openssl|lmdb|mdb)[^a-z]|<(curl|cjson|event2|openssl)/|<lmdb' "$scratch/pure")
END
count_in 'a pure folder asks the world' <<END
$(grep -E '\b(clock_gettime|gettimeofday|time|localtime|gmtime|clock_boot|clock_wall|getrandom|getentropy|arc4random|rand|random|rand_r|getenv|secure_getenv|fopen|open|socket|read|write)[[:space:]]*\(' "$scratch/pure")
END
finish
