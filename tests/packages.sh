#!/bin/sh
# packages.sh BUILD FOLDER: makes the packages in BUILD, a configured folder, and puts them into FOLDER, with a small
# Debian beside them that has all they need and what the tests run with them, but not the package itself. Tests
# start it as a machine with systemd (tests/e2e/harness/machines/machine.py).
set -eu
build=$1
mkdir -p "$2"
folder=$(cd "$2" && pwd)

packages="systemd-sysv dbus iproute2 procps rpm sudo jq curl etcd-server etcd-client conserver-server conserver-client
	ipmitool openipmi prometheus python3 python3-msgpack python3-cryptography
	openssl tcsh man-db openssh-server python3-apt dnf zypper gnupg firewalld netbase"

rm -f "$build"/collective_*.deb "$build"/collective-*.rpm "$folder"/collective*
make -C "$build" --no-print-directory deb >"$folder/deb.log" 2>&1 || {
	tail -n 40 "$folder/deb.log"
	exit 1
}
# compiled quickly: what is tried of it are its files and scripts
make -C "$build" --no-print-directory rpm RPMBUILD_FLAGS="--define 'optflags -O0'" >"$folder/rpm.log" 2>&1 || {
	tail -n 40 "$folder/rpm.log"
	exit 1
}
mv "$build"/collective_*.deb "$build"/collective-*.rpm "$folder"

# The first of each alternative, without its version.
needed=$(dpkg-deb -f "$folder"/collective_*.deb Depends | tr ',' '\n' | sed 's/^ *//; s/[ |(:].*//')
include=$(printf '%s' "$packages $needed" | tr -s ' \n\t' ',')
if [ "$(cat "$folder/root.of" 2>/dev/null)" != "$include" ]; then
	rm -rf "$folder/root" "$folder/root.of"
	mmdebstrap --quiet --variant=minbase --include="$include" bookworm "$folder/root" >"$folder/root.log" 2>&1 || {
		tail -n 40 "$folder/root.log"
		exit 1
	}
	# what a machine runs, its test starts
	for service in "$folder"/root/etc/systemd/system/multi-user.target.wants/*.service; do
		[ ! -L "$service" ] || rm "$service"
	done
	rm -f "$folder"/root/etc/rc?.d/S??openipmi "$folder"/root/etc/rc?.d/S??ssh \
		"$folder/root/etc/hostname" "$folder/root/etc/resolv.conf"
	: >"$folder/root/etc/machine-id"
	printf '127.0.0.1 localhost\n10.77.0.1 mgt1\n10.77.0.2 mgt2\n10.77.0.3 mgt3\n' >"$folder/root/etc/hosts"
	echo "$include" >"$folder/root.of"
fi
ls -l "$folder"/collective*
