#!/bin/sh
# fetch-etcd.sh FOLDER: gets etcd and etcdctl of the next Debian release beside the installed one, so that
# the end-to-end tests can run on two versions. Prints the program's path; exits 1, and says why on
# standard error, when it can't be had.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
folder=$(cd "$1" && pwd)
program=$folder/root/usr/bin/etcd
# shellcheck source=etc/packaging/suites.sh
. "$here/../etc/packaging/suites.sh"

give_up() {
	echo "no second etcd: $*" >&2
	exit 1
}

if [ ! -x "$program" ] || [ ! -x "${program}ctl" ]; then
	command -v apt-get >/dev/null 2>&1 || give_up "no apt-get here"
	if ! { packages_of trixie && package_alone etcd-server && package_alone etcd-client && packages_unpack; }; then
		give_up "it could not be fetched: $folder/apt.log"
	fi
	"$program" --version >/dev/null 2>&1 || give_up "the one of trixie does not run on this system"
fi
echo "$program"
