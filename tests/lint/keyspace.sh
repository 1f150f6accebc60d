#!/bin/sh
# keys.h, keys.def and the table of keyspace.md name the same records, and agree on which of them are on a lease.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

# Both lists have lines such as "active/ leased".
rows=$(awk -F '[ \t(,"]+' '
	/^#define KEY_[A-Z_]*[ \t]+"/ { names[$2] = $3 }
	/^RECORD/ { print names[$2], (/KEYS_LEASED/ ? "leased" : "lasting"); delete names[$2] }
	END { for (macro in names) print names[macro], "has no row" }' agent/logic/model/keys.h agent/logic/model/keys.def)
documented=$(awk -F '|' '/^\| \[`/ {
	for (i = split($2, words, "`") - 1; i > 1; i -= 2) {
		sub("/.*", "/", words[i])
		print words[i], ($3 == " yes " ? "leased" : "lasting")
	}
}' docs/reference/keyspace.md)

[ -n "$rows" ] || found "keys.def has no rows"
printf '%s\n' "$rows" | LC_ALL=C sort -cu || found "keys.def is not sorted, so a rekey would skip records"
count_in 'in keys.h or keys.def, but not in keyspace.md' <<END
$(printf '%s\n' "$rows" | grep -vxF -e "$documented")
END
count_in 'in keyspace.md, but not in keys.def' <<END
$(printf '%s\n' "$documented" | grep -vxF -e "$rows")
END
finish
