#!/bin/sh
# release.sh RELEASE PARTS: checks the files of `./bootstrap release`, and runs the demo with the package for Enterprise
# Linux 8. Its root has only glibc 2.28 and busybox besides, and the kernel refuses the calls that Linux 4.18 lacks.
set -eu
top=$(cd "$(dirname "$0")/.." && pwd)
release=$(cd "$1" && pwd)
parts=$(cd "$2" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

GLIBC='^(ld-linux|lib(c|dl|m|pthread|rt)\.so)'
OPENSSL='^lib(ssl|crypto)\.so\.3'

fail() {
	echo "FAIL: $*" >&2
	exit 1
}

# none WHAT: fails if there is any input.
none() {
	found=$(cat)
	[ -z "$found" ] || fail "$1: $found"
}

# check_files ROOT SYSTEM: SYSTEM matches the libraries that the platform has to have.
check_files() {
	grep -rlF -e "$top" -e "$parts" "$1" | none "a path of the build is in"
	find "$1" ! -type l -perm /022 | none "others can write to"
	root=$1
	system=$2
	set -- "$root/usr/sbin/collectived" "$root/usr/bin/collective" "$root"/usr/lib/collective/*.so*
	SEARCH_PATH=/usr/lib/collective abs_top_srcdir=$top sh "$top/tests/lint/hardening.sh" "$@"
	readelf -dW "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' | grep -vE "$system" | while read -r library; do
		[ -e "$root/usr/lib/collective/$library" ] || echo "$library"
	done | none "neither bundled nor the system's"
	find "$root/usr/lib/collective" -name '*.so*' -printf '%f\n' | grep -E "$system" | none "hides the system's"
	readelf -VW "$@" | grep -E 'GLIBC_2\.(29|[3-9][0-9])' | none "needs a later glibc"
	readelf -VW "$1" "$2" | grep -E 'OPENSSL_3\.[1-9]' | none "needs a later OpenSSL than 3.0"
	for program in etcd etcdctl etcdutl; do
		readelf -lW "$root/usr/libexec/collective/$program" | grep -E 'INTERP|DYNAMIC' | none "$program is not static"
	done
	docs=$(dirname "$(find "$root/usr/share/doc" -name 'BUNDLED*')")
	awk 'listed { print $1 } $1 == "PART" { listed = 1 }' "$release/BUNDLED" | while read -r part; do
		[ -n "$(ls "$docs/licences/$part")" ] || echo "$part"
	done | none "no licence for"
}

# check_rpm PLATFORM SYSTEM
check_rpm() {
	mkdir "$work/$1"
	rpm2cpio "$release"/*."$1".*.rpm | (cd "$work/$1" && cpio -id --quiet)
	rpm -qpR "$release"/*."$1".*.rpm | grep -vE "$2|^(/bin/sh|systemd|rtld\(|rpmlib\(|config\(collective\))" |
		none "$1 requires"
	rpm -qp --provides "$release"/*."$1".*.rpm | grep -v collective | none "$1 provides"
	check_files "$work/$1" "$2"
	echo "passed: the package for $1"
}

(cd "$release" && sha256sum --quiet --check SHA256SUMS)
[ "$(find "$release" -type f | wc -l)" -eq $(($(wc -l <"$release/SHA256SUMS") + 1)) ] || fail "a file has no checksum"
check_rpm el8 "$GLIBC"
check_rpm sles15 "$GLIBC"
check_rpm el9 "$GLIBC|$OPENSSL"
rpm -qpR "$release"/*.el9.*.rpm | grep -q '^libssl\.so\.3' || fail "el9 does not require the system's OpenSSL"
dpkg-deb -x "$release"/*.deb "$work/ubuntu"
dpkg-deb -f "$release"/*.deb Depends | tr , '\n' | grep -vE '^ *(libc6|libssl3|systemd)( |$)' | none "the deb depends on"
check_files "$work/ubuntu" "$GLIBC|$OPENSSL"
echo "passed: the package for Ubuntu"

root=$work/el8
mkdir -p "$root/lib64" "$root/bin" "$root/proc" "$root/dev" "$root/tmp" "$root/demo"
cp -a "$parts"/tool/*/sysroot/lib64/. "$root/lib64"
cp "$(command -v busybox)" "$root/bin"
for applet in $(busybox --list); do
	[ -e "$root/bin/$applet" ] || ln -s busybox "$root/bin/$applet"
done
ln -s /usr/sbin/collectived "$root/demo"
(cd "$root/usr/bin" && for command in *; do ln -s "/usr/bin/$command" "$root/demo"; done)
echo root:x:0:0::/:/bin/sh >"$root/etc/passwd"
echo root:x:0: >"$root/etc/group"
cp "$top/tests/demo.sh" "$root"
cc -Wall -Wextra -Werror -fPIC -shared -o "$work/old_kernel.so" "$top/tests/lib/old_kernel.c"
chroot "$root" /lib64/libc.so.6 | grep 'version 2\.28'
# shellcheck disable=SC2016
unshare --mount --net --pid --fork sh -euc '
	ip link set lo up
	mount -t proc proc "$0/proc"
	mount --rbind /dev "$0/dev"
	LD_PRELOAD=$1 exec env -i PATH=/usr/sbin:/usr/bin:/bin chroot "$0" sh /demo.sh /demo' "$root" "$work/old_kernel.so"
echo "passed: the demo on glibc 2.28"
