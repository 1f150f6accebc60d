#!/bin/sh
# What users read says "built-in etcd" and "external etcd": the strings of the programs, the documents, and what is
# installed. "Own etcd" has meant both. Comments, identifiers and stored values are not checked.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

command -v perl >/dev/null 2>&1 || skip "perl is not installed"
files=$(project_files) || skip "no git here, and no MANIFEST of a release: see above"
# A phrase is also found across the end of a line, and across adjacent string literals.
findings=$(printf '%s\n' "$files" | grep -E '^(README\.md|docs/|etc/|tests/demo\.sh|(agent|cli)/.*\.(c|h|def)$)' | perl -e '
	my $old = qr/\bown\ etcd | etcd\ of\ (?:its|your|their|our|the\ collective.s)\ own | etcd\ that\ (?:you\ run|was\ configured)
		| (?:configured|foreign|managed|embedded|builtin)\ etcd\b(?!\.\w) | (?<!or\ Cm\ )migrate\ (?:Cm\ )?own/xi;
	while (my $file = <STDIN>) {
		chomp $file;
		open(my $in, "<", $file) or next;
		my $text = do { local $/; <$in> };
		if ($file =~ /\.(c|h|def)$/) {
			my $code = $text;
			$text = "";
			while ($code =~ m{/\*.*?\*/|\x27(?:\\.|[^\x27])\x27|((?:"(?:\\.|[^"\\])*"\s*)+)}gs) {
				$text .= "$1|" if defined $1;
			}
			$text =~ s/"\s*"//g;
		}
		$text =~ s/\s*\n[#\s]*/ /g;
		print "$file: $1\n" while $text =~ /(.{0,30}$old.{0,30})/g;
	}') || exit 99
[ -z "$findings" ] || found "say built-in etcd or external etcd:
$findings"
finish
