#!/bin/sh
# release.sh TARBALL PARTS OUT [KEY]: makes what a site downloads, in OUT, signed with KEY. The programs are built once,
# from the tarball and for glibc 2.28, with what parts.sh has put into PARTS. Called by `./bootstrap release`.
set -eu
umask 022
here=$(cd "$(dirname "$0")" && pwd)
tarball=$1
parts=$2
out=$3
key=${4-}
# shellcheck source=etc/packaging/release/common.sh
. "$here/common.sh"

name=$(basename "$tarball" .tar.xz)
version=${name#collective-}
work=$parts/work
source=$work/$name
common=$work/common

[ "$(uname -m)" = x86_64 ] || die "the tools are pinned for x86_64; on $(uname -m), build the native package"

compile() {
	tar -C "$work" -xf "$tarball"
	cd "$source"
	unset CPPFLAGS LIBS MAKEFLAGS PKG_CONFIG_PATH
	./configure --prefix=/usr --sysconfdir=/etc --localstatedir=/var --enable-werror CC="${TOOL}gcc" AR="${TOOL}ar" \
		RANLIB="${TOOL}ranlib" CFLAGS="$RELEASE_CFLAGS -ffile-prefix-map=$parts=." \
		LDFLAGS="-Wl,--enable-new-dtags,-rpath,$PRIVATE_LIBRARIES,-rpath-link,$parts/library/lib" \
		PKG_CONFIG_LIBDIR="$parts/static/lib/pkgconfig:$parts/library/lib/pkgconfig:$parts/headers/lib/pkgconfig"
	make -j "$(nproc)" install DESTDIR="$common"
	"${TOOL}strip" "$common/usr/sbin/collectived" "$common/usr/bin/collective"
}

needed_by() {
	readelf -dW "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' | sort -u
}

# add_libraries ROOT PART: those of the part's libraries that the programs need.
add_libraries() {
	mkdir -p "$1$PRIVATE_LIBRARIES"
	for library in $(needed_by "$1/usr/sbin/collectived" "$1/usr/bin/collective"); do
		[ -e "$parts/$2/lib/$library" ] || continue
		install -m 0755 "$parts/$2/lib/$library" "$1$PRIVATE_LIBRARIES"
		"${TOOL}strip" "$1$PRIVATE_LIBRARIES/$library"
		"$parts/tool/bin/patchelf" --set-rpath "$PRIVATE_LIBRARIES" "$1$PRIVATE_LIBRARIES/$library"
	done
}

bundled_list() {
	cat <<END
The packages of collective $version bundle these parts; only those for el8 and sles15 have openssl. Go and the golang-
packages are compiled into etcd. The licences are in the folder licences of the installed documentation.
Where etcd is built from source, it has fixes of later releases: see etc/packaging/release/patch-etcd.sh.
$name-lgpl-sources.tar has the sources of the parts under the LGPL, which can be replaced in $PRIVATE_LIBRARIES.

END
	{
		printf 'PART\tVERSION\tLICENCE\tFROM\n'
		cat "$parts/lists/conda" "$parts/lists/debian" "$parts/lists/etcd"
	} | awk -F '\t' '{ printf "%-50s %-34s %-12s %s\n", $1, $2, $4, $3 }'
}

bundle() {
	add_libraries "$common" library
	install -D -m 0755 -t "$common$PRIVATE_PROGRAMS" "$parts"/etcd/*
	minor=$("$parts/etcd/etcd" --version | sed -n 's/^etcd Version: \([0-9]*\.[0-9]*\).*/\1/p')
	grep -qF "$PRIVATE_PROGRAMS/kept-$minor" "$common/usr/sbin/collectived" ||
		die "the agent does not search $PRIVATE_PROGRAMS/kept-$minor"
	sed "s/@MINOR@/$minor/g" "$here/keep-etcd.in" >"$common$PRIVATE_PROGRAMS/keep-etcd"
	chmod 0755 "$common$PRIVATE_PROGRAMS/keep-etcd"
	bundled_list >"$work/out/BUNDLED"
	cp -R "$work/out/BUNDLED" "$parts/licences" "$common/usr/share/doc/collective"
	chmod -R u=rwX,go=rX "$common/usr/share/doc"
}

# stage PLATFORM [AUTHORITIES]: sets `root` to a copy of the files. With the path of the platform's certificate
# authorities, the copy gets the private OpenSSL.
stage() {
	root=$work/$1
	cp -al "$common" "$root"
	[ $# -gt 1 ] || return 0
	add_libraries "$root" openssl
	mkdir "$root$PRIVATE_LIBRARIES/ssl"
	ln -s "$2" "$root$PRIVATE_LIBRARIES/ssl/cert.pem"
}

# Root would load configuration and modules from a folder of the build.
check_paths() {
	! grep -rlF -e "$parts" -e "$(dirname "$tarball")" "$root" || die "these files contain a path of the build"
}

# package_rpm PLATFORM DOCDIR [AUTHORITIES]
package_rpm() {
	stage "$1" ${3:+"$3"}
	if [ "$2" != /usr/share/doc ]; then
		mkdir -p "$root$2"
		mv "$root/usr/share/doc/collective" "$root$2"
	fi
	check_paths
	private=$(find "$root$PRIVATE_LIBRARIES" -name '*.so*' -printf '%f|')
	sed "s/@PACKAGE_VERSION@/$version/" "$source/etc/packaging/collective.spec.in" >"$work/collective.spec"
	# xz is what every rpm can unpack. The files are neither stripped nor rewritten.
	rpmbuild -bb --nodeps --define "_topdir $work/rpm" --define "staged $root" --define "dist .$1" \
		--define "private_libraries ^(${private%|})" --define "_defaultdocdir $2" --define '_buildhost localhost' \
		--define '_binary_payload w2.xzdio' --define '_build_id_links none' \
		--define "_sourcedir $source/etc/packaging" --define '__os_install_post %{nil}' "$work/collective.spec"
	mv "$work"/rpm/RPMS/*/*.rpm "$work/out"
}

package_deb() {
	stage ubuntu
	# The native package has the units there, and dpkg can't tell that both paths are the same folder.
	mkdir "$root/lib"
	mv "$root/usr/lib/systemd" "$root/lib"
	check_paths
	mkdir -p "$work/deb/$name"
	cd "$work/deb/$name"
	cp -R "$source/etc/packaging/debian" .
	cp "$source/etc/packaging/check-upgrade.sh" debian
	mv debian/rules debian/rules.native
	install -m 0755 "$here/rules" debian/rules
	sed -i '/^Recommends: etcd/d' debian/control
	sed "s/@PACKAGE_VERSION@-1/$version-1+bundled/; s/@PACKAGE_VERSION@/$version/; s/@DATE@/$(LC_ALL=C date -uR)/" \
		debian/changelog.in >debian/changelog
	STAGED=$root MAKEFLAGS='' dpkg-buildpackage -us -uc -b -d
	mv ../*.deb "$work/out"
}

sh "$here/parts.sh" "$parts"
rm -rf "$work" "$out"
mkdir -p "$work/out"
logged "$work/compile.log" compile
logged "$work/bundle.log" bundle
logged "$work/el8.log" package_rpm el8 /usr/share/doc /etc/pki/tls/certs/ca-bundle.crt
logged "$work/el9.log" package_rpm el9 /usr/share/doc
logged "$work/sles15.log" package_rpm sles15 /usr/share/doc/packages /etc/ssl/ca-bundle.pem
logged "$work/ubuntu.log" package_deb
cp "$tarball" "$work/out"
tar -C "$parts" --owner=0 --group=0 -cf "$work/out/$name-lgpl-sources.tar" sources
if [ -n "$key" ]; then
	sh "$here/sign.sh" "$key" "$work/out"
else
	(cd "$work/out" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS .)
	echo "release: not signed, so hardened hosts refuse the RPMs; --key KEY signs"
fi
mv "$work/out" "$out"
ls -l "$out"
sh "$here/newer.sh" "$here/pins" "$parts/newer" "$parts/lists/debian"
