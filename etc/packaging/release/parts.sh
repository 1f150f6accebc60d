#!/bin/sh
# parts.sh FOLDER [etcd]: fetches and builds the tools and the bundled parts of a release, as `pins` lists them, or only etcd.
# A step that has succeeded with the same pins is not repeated. FOLDER then has:
#
#   inputs/                              all downloads; with them, the rest can be built again without a network
#   tool/, headers/, library/, static/   the compiler, and what the programs are compiled and linked against
#   openssl/                             the private OpenSSL
#   etcd/                                the static etcd, etcdctl and etcdutl
#   licences/NAME/, lists/STEP           each bundled part's licence, and its line: name, version, licence, origin
#   sources/                             the sources of the parts that are under the LGPL
set -eu
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
parts=$(cd "$1" && pwd)
folder=$parts/debian
inputs=$parts/inputs
# shellcheck source=etc/packaging/suites.sh
. "$here/../suites.sh"
# shellcheck source=etc/packaging/release/common.sh
. "$here/common.sh"
# shellcheck source=etc/packaging/release/patch-etcd.sh
. "$here/patch-etcd.sh"

# pinned PART: the package, version and licence of each of its rows.
pinned() {
	awk -v part="$1" '$1 == part { print $3, $4, $5 }' "$here/pins"
}

# listed NAME VERSION LICENCE ORIGIN FILE...: records a bundled part, with the files of its licence.
listed() {
	printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "$4" >>"$list"
	texts=$parts/licences/$1
	shift 4
	mkdir -p "$texts"
	cp -RL "$@" "$texts"
}

# keep NAME FUNCTION [ARGUMENT...]: sets `kept` to the folder with that input. Only if it is missing does the function run,
# and download into the current folder.
keep() {
	kept=$inputs/$1
	shift
	if [ ! -d "$kept" ]; then
		rm -rf "$kept.new"
		mkdir -p "$kept.new"
		(
			cd "$kept.new"
			"$@"
			sha256sum -- * >.sums
		)
		mv "$kept.new" "$kept"
	fi
	(cd "$kept" && sha256sum -- * | diff .sums -) || die "$kept has changed: restore it, or remove it to fetch it again"
}

# ---- conda-forge ----

mamba_create() {
	CONDA_PKGS_DIRS=$parts/mamba/pkgs micromamba create -y -r "$parts/mamba" --override-channels -c conda-forge "$@"
}

# fetch_environment PART: the part's packages, and all that they need. The file `order` lists them as they are installed.
fetch_environment() {
	rm -rf "$parts/solved"
	# shellcheck disable=SC2046 # one word for each package
	mamba_create -p "$parts/solved" --json $(pinned "$1" | awk '{ print $1 "==" $2 }') >"$parts/solved.json"
	jq -er '.actions.LINK[].fn' "$parts/solved.json" >order
	while read -r file; do
		cp "$(find "$parts/mamba/pkgs" -name "$file" -print -quit)" .
	done <order
	rm -rf "$parts/solved"
}

# environment PART [OPTION...]: installs the part's packages in a folder of that name.
environment() {
	part=$1
	shift
	keep "conda-$part-$(pinned "$part" | sha256sum | cut -c 1-8)" fetch_environment "$part"
	rm -rf "${parts:?}/$part"
	awk -v kept="$kept" 'BEGIN { print "@EXPLICIT" } { print "file://" kept "/" $0 }' "$kept/order" >"$parts/$part.txt"
	mamba_create -p "$parts/$part" --file "$parts/$part.txt" "$@"
}

# conda_info PART PACKAGE VERSION: the folder with the package's licence and recipe.
conda_info() {
	echo "$(jq -r .extracted_package_dir "$parts/$1/conda-meta/$2-$3"-*.json)/info"
}

list_environment() {
	pinned "$1" | while read -r package version licence; do
		listed "$package" "$version" "$licence" conda-forge \
			"$(conda_info "$1" "$package" "$version")"/licenses/*
	done
}

step_conda() {
	for part in tool headers library; do
		environment "$part"
	done
	# OpenSSL has the folder of its configuration and modules compiled in.
	environment openssl --relocate-prefix "$PRIVATE_LIBRARIES"
	# The compiler would write its own folder into each program's search path.
	sed -i 's/%{!static:-rpath [^}]*}//' "$parts"/tool/lib/gcc/*/*/specs
	for part in library openssl; do
		list_environment "$part"
	done
}

# ---- Debian ----

# check_pin PACKAGE PIN VERSION
check_pin() {
	case ${3#*:} in
	"$2"-*) ;;
	*) die "Debian has $1 $3, and the pin is $2: update etc/packaging/release/pins, or copy a former build's inputs to $inputs" ;;
	esac
}

origin_of() {
	awk -v part="$1" '$1 == part { print $2; exit }' "$here/pins"
}

# use_suite_of PART
use_suite_of() {
	packages_of "$(origin_of "$1")" || die "cannot reach Debian's mirror: $folder/apt.log"
}

# fetch_source PACKAGE PIN: its source package, in the latest revision that the mirror can deliver.
fetch_source() {
	use_suite_of source
	for revision in $(apt_tool_aside apt-cache showsrc --only-source "$1" | sed -n 's/^Version: //p' | sort -rV); do
		check_pin "$1" "$2" "$revision"
		! apt_aside source --download-only --only-source "$1=$revision" || return 0
		rm -f ./*
		echo "warning: the mirror lists $1 $revision, but can't deliver it: a security fix may be missing"
	done
	die "cannot fetch $1: $folder/apt.log"
}

# fetch_go_packages PACKAGE PIN: etcd's source, and that of all that it imports.
fetch_go_packages() {
	use_suite_of etcd
	package_whole "$1" || die "cannot fetch etcd: $folder/apt.log"
	mv "$folder"/cache/archives/golang-*.deb .
	check_pin "$1" "$2" "$(dpkg-deb --field "$1"_*.deb Version)"
	rm -rf "$folder/cache" "$folder/lists"
}

# fetch_go PACKAGE PIN: the compiler, which is static, and its library. A later patch level has only fixes.
fetch_go() {
	use_suite_of go
	for package in "$1" "${1%-go}-src"; do
		package_alone "$package" || die "cannot fetch Go: $folder/apt.log"
	done
	mv "$folder"/cache/archives/golang-*.deb .
	revision=$(dpkg-deb --field "$1"_*.deb Version)
	dpkg --compare-versions "$revision" gt "$2" || check_pin "$1" "$2" "$revision"
}

step_debian() {
	rm -rf "$folder" "$parts/sources"
	mkdir "$folder"
	pinned source | while read -r package version licence; do
		keep "$package-$version" fetch_source "$package" "$version"
		dpkg-source --no-copy -x "$kept"/*.dsc "$folder/$package"
		revision=$(sed -n '/^Version: /{s///p;q;}' "$kept"/*.dsc)
		listed "$package" "$revision" "$licence" Debian "$folder/$package/debian/copyright"
	done
	pinned library | grep LGPL | while read -r package version _; do
		keep "$package-$version" fetch_source "$package" "$version"
		mkdir -p "$parts/sources/$package"
		cp -R "$kept"/*.orig.tar.* "$(conda_info library "$package" "$version")/recipe" "$parts/sources/$package"
	done
}

# ---- what is compiled ----

# pkg_config_file NAME VERSION CFLAGS LIBS: for a library that comes without one.
pkg_config_file() {
	printf 'Name: %s\nDescription: %s\nVersion: %s\nCflags: %s\nLibs: %s\n' "$1" "$1" "$2" "$3" "$4" \
		>"$parts/static/lib/pkgconfig/$1.pc"
}

pin_of() {
	awk -v package="$1" '$3 == package { print $4 }' "$here/pins"
}

# archive NAME SOURCE...
archive() {
	library=$1
	shift
	for file; do
		# shellcheck disable=SC2086
		"${TOOL}gcc" $flags -fPIC -c "$file" -o "$file.o"
		"${TOOL}ar" rcD "$static/lib/lib$library.a" "$file.o"
	done
}

# with_cmake PACKAGE OPTION...: builds it in the folder PACKAGE-build.
with_cmake() {
	tree=$folder/$1
	shift
	rm -rf "$tree-build"
	# libevent asks for policies that CMake 4 no longer has.
	CMAKE_POLICY_VERSION_MINIMUM=3.5 cmake -S "$tree" -B "$tree-build" -DCMAKE_C_COMPILER="${TOOL}gcc" -DCMAKE_C_FLAGS="$flags" \
		-DCMAKE_POSITION_INDEPENDENT_CODE=ON "$@"
	cmake --build "$tree-build" -j "$(nproc)"
}

# conda-forge has no cJSON and an older libevent, its LMDB has no stack protector, and its libcurl needs nine further
# libraries.
step_static() {
	static=$parts/static
	flags="$RELEASE_CFLAGS -D_FORTIFY_SOURCE=3 -ffile-prefix-map=$parts=."
	rm -rf "$static"
	mkdir -p "$static/lib/pkgconfig" "$static/include/cjson"
	archive lmdb "$folder/lmdb/libraries/liblmdb/mdb.c" "$folder/lmdb/libraries/liblmdb/midl.c"
	cp "$folder/lmdb/libraries/liblmdb/lmdb.h" "$static/include"
	archive cjson "$folder/cjson/cJSON.c"
	cp "$folder/cjson/cJSON.h" "$static/include/cjson"

	# The default build type would override the flags.
	with_cmake libevent -DCMAKE_BUILD_TYPE=None -DEVENT__LIBRARY_TYPE=STATIC -DEVENT__DISABLE_OPENSSL=ON \
		-DEVENT__DISABLE_BENCHMARK=ON -DEVENT__DISABLE_SAMPLES=ON -DEVENT__DISABLE_TESTS=ON
	cp "$folder/libevent-build/lib/libevent_core.a" "$folder/libevent-build/lib/libevent_extra.a" "$static/lib"
	cp -R "$folder/libevent/include/event2" "$folder/libevent-build/include/event2" "$static/include"

	# Without a bundle of its own, libcurl trusts the authorities that OpenSSL trusts.
	with_cmake curl -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=32 \
		-DBUILD_SHARED_LIBS=OFF -DBUILD_CURL_EXE=OFF -DBUILD_TESTING=OFF -DBUILD_EXAMPLES=OFF \
		-DBUILD_LIBCURL_DOCS=OFF -DBUILD_MISC_DOCS=OFF -DHTTP_ONLY=ON -DCURL_USE_PKGCONFIG=OFF \
		-DCURL_USE_OPENSSL=ON -DOPENSSL_ROOT_DIR="$parts/headers" \
		-DCURL_CA_BUNDLE=none -DCURL_CA_PATH=none -DCURL_CA_FALLBACK=ON \
		-DCURL_ZLIB=OFF -DCURL_BROTLI=OFF -DCURL_ZSTD=OFF -DCURL_USE_LIBSSH2=OFF -DCURL_USE_LIBPSL=OFF \
		-DUSE_LIBIDN2=OFF -DUSE_NGHTTP2=OFF
	cp "$folder/curl-build/lib/libcurl.a" "$static/lib"
	cp -R "$folder/curl/include/curl" "$static/include"

	pkg_config_file libcjson "$(pin_of cjson)" "-I$static/include -I$static/include/cjson" "-L$static/lib -lcjson -lm"
	pkg_config_file libcurl "$(pin_of curl)" "-I$static/include" \
		"-L$static/lib -lcurl -L$parts/headers/lib -lssl -lcrypto -pthread"
	pkg_config_file libevent_core "$(pin_of libevent)" "-I$static/include" "-L$static/lib -levent_core -pthread"
	pkg_config_file libevent_extra "$(pin_of libevent)" "-I$static/include" "-L$static/lib -levent_extra -levent_core"
	pkg_config_file lmdb "$(pin_of lmdb)" "-I$static/include" "-L$static/lib -llmdb -pthread"
}

go() {
	env GOROOT="$go_root" GOPATH="$folder/root/usr/share/gocode" GOCACHE="$parts/go-cache" GOENV=off GOFLAGS= \
		GO111MODULE=off GOTOOLCHAIN=local CGO_ENABLED=0 "$go_root/bin/go" "$@"
}

# install_go: sets `go_root`.
install_go() {
	read -r package version licence <<END
$(pinned go)
END
	keep "$package-$version" fetch_go "$package" "$version"
	rm -rf "$parts/go"
	for deb in "$kept"/*.deb; do
		dpkg-deb --extract "$deb" "$parts/go"
	done
	go_root=$parts/go/usr/lib/go-${version%.*}
	listed go "$(dpkg-deb --field "$deb" Version)" "$licence" Debian "$parts/go/usr/share/doc/$package/copyright"
}

# The licences that a Debian package's copyright file has for upstream's files.
licences_in() {
	awk '/^Files:/ { upstream = $2 !~ /^debian\// } /^$/ { upstream = 0 }
		upstream && sub(/^License: */, "") && !seen[$0]++ { printf "%s%s", n++ ? ", " : "", $0 }' "$1"
}

unpack_go_packages() {
	rm -rf "$folder/root" "$folder/versions" "$folder/files"
	mkdir -p "$folder/root"
	for deb; do
		# shellcheck disable=SC2016 # a template of dpkg
		dpkg-deb --show --showformat='${Package} ${Version}\n' "$deb" >>"$folder/versions"
		package=$(tail -n 1 "$folder/versions" | cut -d' ' -f1)
		dpkg-deb --fsys-tarfile "$deb" | tar -C "$folder/root" -xv | sed "s/\$/ $package/" >>"$folder/files"
	done
}

# etcd_from_debian PACKAGE PIN
etcd_from_debian() {
	install_go
	keep "$1-$2" fetch_go_packages "$1" "$2"
	unpack_go_packages "$kept"/*.deb
	patch_etcd "$folder/root/usr/share/gocode/src/go.etcd.io/etcd"
	set -- go.etcd.io/etcd/server go.etcd.io/etcd/etcdctl go.etcd.io/etcd/etcdutl
	# Without modules Go ignores go.mod, and keeps the defaults of its version 1.20: SHA-1 and 3DES in TLS.
	for program; do
		tree=$folder/root/usr/share/gocode/src/$program
		awk '$1 == "go" { print "//go:debug default=go" $2 "\npackage main" }' "$tree/go.mod" >"$tree/godebug.go"
	done
	go build -trimpath -ldflags='-s -w' -o "$parts/etcd/" "$@"
	mv "$parts/etcd/server" "$parts/etcd/etcd"
	# Only the Debian packages that have a file in one of the programs are bundled.
	# shellcheck disable=SC2016 # a template of Go
	go list -deps -f '{{if not .Standard}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}' "$@" |
		xargs realpath --relative-to="$folder/root" | sed 's,^,./,' >"$folder/compiled"
	awk 'NR == FNR { compiled[$1] = 1; next } $1 in compiled { print $2 }' "$folder/compiled" "$folder/files" |
		sort -u | grep -wFf - "$folder/versions" | while read -r package revision; do
		copyright=$folder/root/usr/share/doc/$package/copyright
		if [ "$package" = "$(pinned etcd | cut -d' ' -f1)" ]; then
			package=etcd
		fi
		listed "${package%-dev}" "$revision" "$(licences_in "$copyright")" Debian "$copyright"
	done
}

# etcd_from_archive PIN
etcd_from_archive() {
	release=etcd-v$1-linux-amd64
	file=$inputs/$release.tar.gz
	[ -f "$file" ] || die "$file is missing: download it from etcd's releases"
	expected=$(awk '$1 == "etcd" { print $6 }' "$here/pins")
	found=$(sha256sum <"$file" | cut -d' ' -f1)
	[ "$found" = "$expected" ] ||
		die "$file has the SHA-256 $found, and the pin has '$expected': compare both with SHA256SUMS of etcd's release"
	tar -C "$parts/etcd" --no-same-owner --strip-components=1 -xf "$file" \
		"$release/etcd" "$release/etcdctl" "$release/etcdutl"
	"$parts/etcd/etcd" --version | grep -xF "etcd Version: $1" || die "$file does not hold etcd $1: correct the pin"
	listed etcd "$1" Apache-2.0 upstream /usr/share/common-licenses/Apache-2.0
}

step_etcd() {
	rm -rf "$parts/etcd"
	mkdir -p "$parts/etcd" "$folder"
	package=$(pinned etcd | cut -d' ' -f1)
	if [ "$(origin_of etcd)" = archive ]; then
		etcd_from_archive "$(pin_of "$package")"
	else
		etcd_from_debian "$package" "$(pin_of "$package")"
	fi
	# Debian's copyright files refer to these.
	cp /usr/share/common-licenses/Apache-2.0 /usr/share/common-licenses/MPL-2.0 "$parts/licences"
}

step() {
	list=$parts/lists/$1
	[ ! -e "$list.done" ] || return 0
	: >"$list"
	logged "$parts/$1.log" "step_$1"
	sed -n 's/^warning: the mirror/release: &/p' "$parts/$1.log" >&2
	: >"$list.done"
}

stamp=$(cat "$here/pins" "$here/common.sh" "$here/patch-etcd.sh" "$0" | sha256sum)$parts
if [ "$(cat "$parts/stamp" 2>/dev/null)" != "$stamp" ]; then
	rm -rf "$parts/lists" "$parts/licences"
	mkdir "$parts/lists"
	echo "$stamp" >"$parts/stamp"
fi
for name in ${2-conda debian static etcd}; do
	step "$name"
done
