# shellcheck shell=sh disable=SC2034,SC2154 # the scripts that source this set `parts`, and use the variables
# What parts.sh and release.sh share.

PRIVATE_LIBRARIES=/usr/lib/collective
PRIVATE_PROGRAMS=/usr/libexec/collective
TOOL=$parts/tool/bin/x86_64-conda-linux-gnu-
# The hardening of the native build, for what is compiled without ./configure too.
RELEASE_CFLAGS='-O2 -fstack-protector-strong -fstack-clash-protection -fcf-protection -ftrivial-auto-var-init=zero'

die() {
	printf 'release: %s\n' "$*" >&2
	exit 1
}

# logged FILE COMMAND...: shows the command's output only if it fails. As a condition it would run without `set -e`.
logged() {
	log=$1
	shift
	echo "release: $(basename "$log" .log)"
	set +e
	(
		set -e
		"$@"
	) >"$log" 2>&1
	status=$?
	set -e
	[ "$status" -ne 0 ] || return 0
	tail -n 30 "$log" >&2
	die "failed: $log"
}
