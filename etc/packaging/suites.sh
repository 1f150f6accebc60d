# shellcheck shell=sh disable=SC2154 # `folder` is set by who sources this
# Packages of other Debian releases, unpacked beside this system and not installed. Sourced by scripts
# that have set `folder`, an absolute path; everything is kept there. Each function returns 1 when it
# cannot do its work, and $folder/apt.log says why.

# apt_tool_aside TOOL ARGUMENT...: apt-get or apt-cache.
apt_tool_aside() {
	"$@" -q -o Dir::Etc::SourceList="$folder/sources.list" -o Dir::Etc::SourceParts=/dev/null \
		-o Dir::State::Lists="$folder/lists" -o Dir::Cache="$folder/cache" \
		-o Dir::State::status="$folder/status" -o Acquire::Languages=none -o APT::Sandbox::User=root
}

apt_aside() {
	apt_tool_aside apt-get "$@" >>"$folder/apt.log" 2>&1
}

# packages_of SUITE...: from the mirror that this host uses.
packages_of() {
	mkdir -p "$folder/lists/partial" "$folder/cache/archives/partial" "$folder/root"
	: >"$folder/apt.log"
	: >"$folder/status" # nothing is installed: all that is needed is fetched
	# shellcheck disable=SC2016
	mirror=$(apt-get indextargets --format '$(REPO_URI) $(RELEASE)' 'Created-By: Packages' \
		2>>"$folder/apt.log" | awk '$2 == "bookworm" { print $1; exit }')
	if [ -z "$mirror" ]; then
		echo "apt knows no mirror of Debian 12" >"$folder/apt.log"
		return 1
	fi
	for suite in "$@"; do
		echo "deb $mirror $suite main"
		echo "deb-src $mirror $suite main"
	done >"$folder/sources.list"
	apt_aside --error-on=any update
}

# package_alone PACKAGE: without what it needs.
package_alone() {
	(cd "$folder/cache/archives" && apt_aside download "$1")
}

# package_whole PACKAGE [SUITE]: with all that it needs, the C library included.
package_whole() {
	apt_aside --no-install-recommends -y --download-only install ${2:+-t "$2"} "$1"
}

# packages_unpack: what was got so far, into $folder/root.
packages_unpack() {
	for package in "$folder"/cache/archives/*.deb; do
		dpkg -x "$package" "$folder/root" || return 1
	done
	rm -rf "$folder/lists" "$folder/cache"
}
