#!/bin/sh
# release.sh RELEASE PARTS: checks the files of `./bootstrap release`, and runs the demo with the package for Enterprise
# Linux 8. Its root has only glibc 2.28 and busybox besides, and the kernel refuses the calls that Linux 4.18 lacks.
set -eu
top=$(cd "$(dirname "$0")/.." && pwd)
release=$(cd "$1" && pwd)
parts=$(cd "$2" && pwd)
work=$(mktemp -d)
scripts=$top/etc/packaging/release
export GNUPGHOME="$work/gnupg"
mkdir -m 700 "$GNUPGHOME"
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT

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

# check_refusals PACKAGE: the input is its first script, which has to contain all of check-upgrade.sh.
check_refusals() {
	cat >"$work/script"
	grep . "$top/etc/packaging/check-upgrade.sh" | sed 's/^[[:space:]]*//' | while IFS= read -r line; do
		grep -qF -e "$line" "$work/script" || echo "$line"
	done | none "the first script of $1 lacks"
}

# check_rpm PLATFORM SYSTEM
check_rpm() {
	mkdir "$work/$1"
	rpm2cpio "$release"/*."$1".*.rpm | (cd "$work/$1" && cpio -id --quiet)
	# On these systems one package provides both shells.
	rpm -qpR "$release"/*."$1".*.rpm | grep -vE "$2|^(/bin/(ba)?sh|systemd|rtld\(|rpmlib\(|config\(collective\))" |
		none "$1 requires"
	rpm -qp --provides "$release"/*."$1".*.rpm | grep -v collective | none "$1 provides"
	rpm -qp --queryformat '%{PREIN}\n' "$release"/*."$1".*.rpm | check_refusals "$1"
	check_files "$work/$1" "$2"
	echo "passed: the package for $1"
}

# check_sums FOLDER
check_sums() {
	(cd "$1" && sha256sum --quiet --check SHA256SUMS)
	[ "$(find "$1" -type f ! -name 'SHA256SUMS*' | wc -l)" -eq "$(wc -l <"$1/SHA256SUMS")" ] ||
		fail "a file has no checksum"
}

# refused TEXT COMMAND...: the command has to fail, and to print TEXT.
refused() {
	text=$1
	shift
	! "$@" >"$work/refusal" 2>&1 || fail "not refused: $*"
	grep -qF "$text" "$work/refusal" || fail "$*: $(cat "$work/refusal")"
}

# hardened_rpm DATABASE PACKAGE: tries the installation where a signature of one of the database's keys is required.
hardened_rpm() {
	rpm --dbpath "$work/$1.db" --define '_pkgverify_level all' --install --test --nodeps "$2"
}

# A site signs again what the maker has signed.
check_signing() {
	signed=$work/signed
	cp -R "$release" "$signed"
	for key in maker:rsa2048 site:rsa2048 curve:ed25519; do
		gpg --quiet --batch --passphrase '' --quick-generate-key "${key%:*}" "${key#*:}" sign
	done
	refused "cannot sign with 'absent'" sh "$scripts/sign.sh" absent "$signed"
	refused "'curve' is not an RSA key" sh "$scripts/sign.sh" curve "$signed"
	for key in maker site; do
		sh "$scripts/sign.sh" "$key" "$signed"
		rpm --dbpath "$work/$key.db" --import "$signed/collective-key.asc"
	done
	check_sums "$signed"
	gpg --dearmor <"$signed/collective-key.asc" >"$work/site.gpg"
	gpgv --keyring "$work/site.gpg" "$signed/SHA256SUMS.asc" "$signed/SHA256SUMS"
	ar p "$signed"/*.deb _gpgorigin >"$work/origin"
	ar p "$signed"/*.deb debian-binary control.tar.xz data.tar.xz | gpgv --keyring "$work/site.gpg" "$work/origin" -
	dpkg-deb --contents "$signed"/*.deb >/dev/null
	for package in "$signed"/*.rpm; do
		hardened_rpm site "$package"
		refused NOKEY hardened_rpm maker "$package"
		rpmsign --delsign "$package" >/dev/null
		refused 'no signature' hardened_rpm site "$package"
	done
	echo "passed: signatures"
}

check_newer() {
	cat >"$work/pins" <<END
library conda-forge pcre2 10.9
library conda-forge yaml 99.0
etcd trixie golang-etcd-server-dev 3.5.16
source trixie lmdb 0.9.9
go trixie golang-1.23-go 1.23.1
reviewed github etcd-io/etcd 3.5.36
END
	git init -q "$work/etcd"
	git -C "$work/etcd" -c user.name=etcd -c user.email=etcd@example.org commit -q --allow-empty -m release
	git -C "$work/etcd" tag v3.5.37
	GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.$work/.insteadOf" GIT_CONFIG_VALUE_0=https://github.com/etcd-io/ \
		sh "$scripts/newer.sh" "$work/pins" "$work/newer" >"$work/report"
	sed 's/^release: //; s/ has [0-9].*//' "$work/report" >"$work/found"
	diff - "$work/found" <<END || fail "the report of newer versions: $(cat "$work/report")"
pcre2 (library) is pinned at 10.9; conda-forge
pcre2 (library) is pinned at 10.9; sid
golang-etcd-server-dev (etcd) is pinned at 3.5.16; sid
lmdb (source) is pinned at 0.9.9; trixie
lmdb (source) is pinned at 0.9.9; sid
golang-1.23-go (go) is pinned at 1.23.1; trixie
golang-1.23-go (go) is pinned at 1.23.1; sid
etcd-io/etcd (reviewed) is pinned at 3.5.36; github
END
	echo "passed: the report of newer versions"
}

# offline_parts: builds the parts from the kept inputs, with the pins in $work and without a network.
offline_parts() {
	unshare --net sh "$work/packaging/release/parts.sh" "$work/parts"
}

check_inputs() {
	version=$("$parts/etcd/etcd" --version | sed -n 's/^etcd Version: //p')
	archive=$work/parts/inputs/etcd-v$version-linux-amd64.tar.gz
	mkdir "$work/parts"
	cp -R "$parts/inputs" "$work/parts"
	cp -R "$top/etc/packaging" "$work"
	tar -C "$parts" --transform "s/^etcd/etcd-v$version-linux-amd64/" -czf "$work/etcd.tar.gz" etcd
	sum=$(sha256sum <"$work/etcd.tar.gz" | cut -d' ' -f1)
	sed -i "s/^etcd .*/etcd archive etcd $version Apache-2.0 $sum/" "$work/packaging/release/pins"
	echo damaged >"$archive"
	refused "the pin has '$sum'" offline_parts
	mv "$work/etcd.tar.gz" "$archive"
	offline_parts
	for result in etcd lists/conda lists/debian; do
		diff -r "$parts/$result" "$work/parts/$result" || fail "the kept inputs give another $result"
	done
	rm -rf "$work/parts"
	echo "passed: the parts from kept inputs, and etcd from an archive"
}

pin_of() {
	awk -v package="$1" '$3 == package { print $4 }' "$scripts/pins"
}

check_sums "$release"
check_signing
check_newer
check_inputs
check_rpm el8 "$GLIBC"
check_rpm sles15 "$GLIBC"
check_rpm el9 "$GLIBC|$OPENSSL"
rpm -qpR "$release"/*.el9.*.rpm | grep -q '^libssl\.so\.3' || fail "el9 does not require the system's OpenSSL"
dpkg-deb -x "$release"/*.deb "$work/ubuntu"
dpkg-deb -f "$release"/*.deb Depends | tr , '\n' | grep -vE '^ *(libc6|libssl3|systemd)( |$)' | none "the deb depends on"
dpkg-deb --info "$release"/*.deb preinst | check_refusals "the deb"
check_files "$work/ubuntu" "$GLIBC|$OPENSSL"
echo "passed: the package for Ubuntu"

root=$work/el8
"$root/usr/libexec/collective/etcd" --version | grep -xF "etcd Version: $(awk '$1 == "etcd" { print $4 }' "$scripts/pins")" ||
	fail "etcd is not the pinned one"
grep -lE 'DefaultGODEBUG=.*tls(sha1|3des)=1' "$root"/usr/libexec/collective/etcd* | none "SHA-1 or 3DES is allowed in"
grep -qF "$(pin_of libevent)-stable" "$root/usr/sbin/collectived" || fail "libevent is not the pinned one"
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
