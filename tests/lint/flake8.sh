#!/bin/sh
# The Python files that are not in exempt.txt pass flake8. A false finding is suppressed with "noqa: CODE REASON".
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
python=${PYTHON:-python3}
"$python" -c 'import flake8' >/dev/null 2>&1 || skip "no flake8 for $python"

files=$(find agent cli docs etc tests -name '*.py' | not_exempt)
[ -n "$files" ] || finish

# shellcheck disable=SC2086
count_in 'suppression without a code and a reason' <<END
$(grep -niE '#.*noqa' $files /dev/null | grep -vE '# noqa: [A-Z][0-9]+(,[A-Z][0-9]+)* +[^ ]')
END
# shellcheck disable=SC2086
"$python" -m flake8 --isolated --jobs=1 --max-line-length=120 $files >&2 || found "flake8 has findings"
finish
