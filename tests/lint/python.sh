#!/bin/sh
# The Python of the tests is free of syntax errors, and no test imports from another.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh
python=${PYTHON:-python3}
command -v "$python" >/dev/null 2>&1 || skip "no $python"

"$python" - tests/e2e/*.py tests/e2e/*/*.py tests/e2e/harness/*/*.py tests/bench/*.py <<'END_OF_PROGRAM' || found "syntax errors"
import ast
import sys

failed = False
for path in sys.argv[1:]:
    with open(path, "rb") as f:
        try:
            ast.parse(f.read(), path)
        except SyntaxError as error:
            print(f"{path}:{error.lineno}: {error.msg}", file=sys.stderr)
            failed = True
sys.exit(failed)
END_OF_PROGRAM
count_in 'imports a test: move what both need to tests/e2e/harness' <<END
$(grep -nE '^ *(from|import) (.*[ .])?test_' tests/e2e/*/*.py tests/e2e/harness/*/*.py)
END
finish
