#!/bin/sh
# The C files that are not in exempt.txt pass cppcheck. A false finding is suppressed in the line above it, with a
# comment "cppcheck-suppress ID ; REASON".
set -u
build=$(cd "${top_builddir:-.}" && pwd) || exit 99
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
command -v cppcheck >/dev/null 2>&1 || skip "no cppcheck"
scratch=$(mktemp -d "${TMPDIR:-/tmp}/cppcheck.XXXXXX") || exit 99
trap 'rm -rf "$scratch"' EXIT

files=$(c_files | not_exempt)
[ -n "$files" ] || finish

# shellcheck disable=SC2086
count_in 'suppression without a reason' <<END
$(grep -n 'cppcheck-suppress' $files /dev/null | grep -vE 'cppcheck-suppress [A-Za-z]+ ; [^ *]')
END

# At an attribute of C23, this cppcheck skips the rest of the file without a word. So it gets a copy that has none.
sources=$scratch/sources
mkdir "$sources"
find agent cli tests -name '*.[ch]' -o -name '*.def' | tar -cf - -T - | tar -xf - -C "$sources"
find "$sources" -type f -exec sed -i 's/\[\[[a-z_]*\]\]//g' '{}' +
exempt=$(pwd)/tests/lint/exempt.txt
cd "$sources" || exit 99

# cppcheck reads no system headers, so it is told about the macros that are not function calls, and about the strings
# that the Makefile defines. Suppressed: that those headers are missing; unused members in a header, whose users are in
# other files; and the advice to call readdir_r(), which glibc has deprecated.
# shellcheck disable=SC2046,SC2086
cppcheck --quiet --language=c --std=c11 --library=posix,gnu --inline-suppr \
	--enable=warning,style,performance,portability,missingInclude \
	--suppress=missingIncludeSystem --suppress='unusedStructMember:*.h' --suppress=readdirCalled \
	$(printf -- '-I%s ' agent/*/) -Iagent -I. -I"$build" -D_GNU_SOURCE \
	'-DSTART_TEST(name)=static void name(int _i)' -DEND_TEST= \
	'-DSYSCONFDIR="/etc"' '-DLOCALSTATEDIR="/var"' '-DRUNDIR="/run"' '-DPKGDATADIR="/usr/share"' '-DTOP_SRCDIR="."' \
	'-DSBINDIR="/usr/sbin"' \
	--template='{file}:{line}: {id}: {message}' $files >"$scratch/findings" 2>&1 || found "cppcheck failed"

# An exempt header that these files include stays exempt, unless cppcheck can't parse it: it then skips the whole file.
count_in cppcheck <<END
$(awk -F ': *' 'NR == FNR { exempt[$0]; next }
	!($1 in exempt) || $3 ~ /^(syntaxError|unknownMacro|preprocessor|internal|cppcheckError|missingInclude)/' \
	"$exempt" "$scratch/findings")
END
finish
