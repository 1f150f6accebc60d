#!/bin/sh
# newer.sh PINS FOLDER [LIST]: reports each pin for which a newer version is offered: by its origin, or by Debian unstable, which
# often has a fix first. An origin that does not answer is reported too, and is no failure. FOLDER gets the indexes.
# LIST has the bundled sources of Debian. Their inputs are kept, so only this report shows a new revision.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$2"
folder=$(cd "$2" && pwd)
pins=$(awk '/^[a-z]/ { print $1, ($2 == "archive" ? "sid" : $2), $3, $4 }' "$1")
list=${3:-/dev/null}
# shellcheck source=etc/packaging/suites.sh
. "$here/../suites.sh"

debian_name() {
	case $1 in
	libmsgpack-c) echo msgpack-c ;;
	yaml) echo libyaml ;;
	golang-*-go) echo "$1" golang-go ;; # Each series of Go has a package; golang-go has the version of the current one.
	*) echo "$1" ;;
	esac
}

# One call answers for all packages, because apt-cache reads its indexes anew each time.
# shellcheck disable=SC2046 # one word for each suite and package
ask_debian() {
	rm -rf "$folder/lists"
	packages_of $(echo "$pins" | awk '$2 !~ /conda-forge|github/ { print $2 } END { print "sid" }' | sort -u) || return 1
	apt_tool_aside apt-cache madison $(echo "$pins" | while read -r _ _ name _; do debian_name "$name"; done)
}

# offered ORIGIN PACKAGE: the upstream versions, without release candidates.
offered() {
	case $1 in
	conda-forge)
		micromamba search -r "$folder/mamba" --override-channels -c conda-forge --json "$2" |
			jq -r '.result.pkgs[]?.version'
		;;
	github)
		timeout 60 git ls-remote --tags "https://github.com/$2" | sed -n 's,.*refs/tags/v,,p'
		;;
	*)
		awk -v suite="$1/main" -v packages=" $(debian_name "$2") " \
			'index(packages, " " $1 " ") && $6 == suite { print $3 }' "$folder/offered" |
			sed 's/^[0-9]*://; s/[-+~].*//'
		;;
	esac | grep -xE '[0-9.]+'
}

# report ORIGIN: for the current pin, the newest version of its series and the newest of all. Fails if there is no offer.
report() {
	versions=$(offered "$1" "$package") || return 1
	newer=$(printf '%s\n' "$pin" "$versions" | sort -uV | awk -v pin="$pin" -v series="${pin%.*}." '
		later && index($0, series) == 1 { near = $0 }
		later && index($0, series) != 1 { far = $0 }
		$0 "" == pin { later = 1 }
		END { print near (near && far ? " and " : "") far }')
	[ -z "$newer" ] || echo "release: $package ($part) is pinned at $pin; $1 has $newer"
}

report_revision() {
	bundled=$(awk -v package="$package" '$1 == package { print $2 }' "$list")
	[ -n "$bundled" ] || return 0
	awk -v suite="$origin/main" -v package="$package" '$1 == package && $6 == suite { print $3 }' "$folder/offered" |
		sort -u | while read -r revision; do
		if dpkg --compare-versions "$revision" gt "$bundled"; then
			echo "release: warning: the kept input of $package is $bundled; $origin has $revision, which may be a security fix"
		fi
	done
}

ask_debian >"$folder/offered" || echo "release: warning: cannot ask Debian for newer versions: $folder/apt.log"
echo "$pins" | while read -r part origin package pin; do
	report "$origin" || echo "release: warning: $origin lists no version of $package, so a newer one may exist"
	report_revision
	case $part/$origin in
	tool/* | headers/* | */sid | */github) ;;
	*) report sid || : ;;
	esac
done
