#!/bin/sh
# What users read says "built-in etcd" and "external etcd": the strings of the programs, the documents, and what is
# installed. "Own etcd" has meant both. The sentences of the agent also avoid the words of $vague, each of which has a
# usual term: poll or see, timeout, error, report, fix, archived, string, listener, snapshot, cache, voter.
# Comments, identifiers and stored values are not checked, nor etcd's message about "serving from embedded etcd".
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

command -v perl >/dev/null 2>&1 || skip "perl is not installed"
files=$(project_files) || skip "no git here, and no MANIFEST of a release: see above"
# A phrase is also found across the end of a line, and across adjacent string literals.
findings=$(printf '%s\n' "$files" | grep -E '^(README\.md|docs/|etc/|tests/demo\.sh|(agent|cli)/.*\.(c|h|def)$)' | perl -e '
	my $old = qr/\bown\ etcd | etcd\ of\ (?:its|your|their|our|the\ collective.s)\ own | etcd\ that\ (?:you\ run|was\ configured)
		| (?:configured|foreign|managed|(?<!serving\ from\ )embedded|builtin)\ etcd\b(?!\.\w)
		| (?<!or\ Cm\ )migrate\ (?:Cm\ )?own/xi;
	my $vague = qr/\b(?:look(?:s|ed|ing)? | patience | troubles? | tell(?:s|ing)? | told | mend(?:s|ed|ing)? | aside
		| a\ text | texts | doors? | pictures? | copy\ (?:on\ disk|of\ the\ database) | members?\ of\ etcd
		| voting\ members? | may\ (?:not\ )?lead | stays\ ordered | anew)\b/xi;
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
			# A string without a blank is a name: of a field, a file or a timer.
			for my $string ($file =~ m{^agent/} ? split /"\s*\|/, $text : ()) {
				print "$file: $1\n" while $string =~ / / && $string =~ /(.{0,30}$vague.{0,30})/g;
			}
		}
		$text =~ s/\s*\n[#\s]*/ /g;
		print "$file: $1\n" while $text =~ /(.{0,30}$old.{0,30})/g;
	}') || exit 99
[ -z "$findings" ] || found "say built-in etcd or external etcd, and use the usual term (see this script):
$findings"
finish
