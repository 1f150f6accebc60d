#!/bin/sh
# Runs the end-to-end tests with the programs that COLLECTIVED and COLLECTIVE name, side by side
# where pytest has its xdist: at most E2E_JOBS at a time (default 10: they mostly wait), and fewer
# while the processors are busy (harness/base/admission.py). Arguments go to pytest.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
python=${PYTHON:-python3}
jobs=${E2E_JOBS:-10}
# Real confluents need far more processor time.
[ -z "${CONFLUENT-}" ] || jobs=${E2E_JOBS:-4}
if "$python" -c 'import xdist' >/dev/null 2>&1 && [ "$jobs" -gt 1 ]; then
	set -- -n "$jobs" --dist loadgroup "$@"
fi
# Each worker and each stand-in imports the harness. That is slow without byte code, and none may lie beside the source.
if [ -n "${E2E_BYTECODE-}" ]; then
	export PYTHONPYCACHEPREFIX="$E2E_BYTECODE"
	unset PYTHONDONTWRITEBYTECODE
else
	export PYTHONDONTWRITEBYTECODE=1
fi
cd "$here"
exec "$python" -m pytest -p no:cacheprovider --rootdir "$here" -q "$@"
