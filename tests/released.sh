#!/bin/sh
# released.sh FOLDER [RELEASE...]: builds the programs of these releases (default: all) from this repository's
# history into FOLDER/RELEASE/, so that the end-to-end tests can run them beside today's. Prints FOLDER's
# absolute path, which is the value for RELEASED. Fails, and says why, if a release can't be built.
set -eu
releases='0.1.0 31bbb0f
0.2.0 d44c2b48
0.3.0 dbf16303
0.4.0 cb1c2508
0.5.0 3eb14fee
0.6.0 6c7a66c0
0.7.0 dbf8a1a1
0.8.0 e614fdde
0.9.0 10171c8d'

fail() {
	echo "released.sh: $*" >&2
	exit 1
}

[ $# -gt 0 ] || fail "usage: released.sh FOLDER [RELEASE...]"
top=$(cd "$(dirname "$0")/.." && pwd)
mkdir -p "$1"
folder=$(cd "$1" && pwd)
shift
# shellcheck disable=SC2046
[ $# -gt 0 ] || set -- $(echo "$releases" | cut -d ' ' -f 1)

# build COMMIT TARGET. Chained with &&, because the caller's || turns set -e off.
build() (
	rm -rf "$2" "$2.build" && mkdir -p "$2.build/result" && cd "$2.build" &&
		git -C "$top" archive --output="$2.build/source.tar" "$1" && tar xf source.tar &&
		autoreconf --install &&
		./configure --disable-dependency-tracking CFLAGS='-O0 -w -pipe' &&
		make -s -j "$(nproc 2>/dev/null || echo 2)" programs &&
		cp collectived collective result && mv result "$2" && rm -rf "$2.build"
)

for release; do
	commit=$(echo "$releases" | awk -v release="$release" '$1 == release { print $2 }')
	[ -n "$commit" ] || fail "there is no release $release"
	target=$folder/$release
	if [ -x "$target/collectived" ] && [ -x "$target/collective" ]; then
		continue
	fi
	# Git would otherwise use the history of a repository that this tree happens to lie in.
	[ -e "$top/.git" ] || fail "can't build $release: this tree has no history"
	git -C "$top" cat-file -e "$commit^{commit}" 2>/dev/null ||
		fail "can't build $release: the history does not have $commit (a shallow clone?)"
	build "$commit" "$target" >"$target.log" 2>&1 || fail "the build of $release failed: $target.log"
done
echo "$folder"
