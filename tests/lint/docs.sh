#!/bin/sh
# The documents match the programs: states.md and findings.md are what the agent prints, collectived(8) has the agent's
# options, every command, option and source file that is named exists, and every link has a target, headings included.
# The guide leaves former releases to compatibility.md.
set -u
build=$(cd "${top_builddir:-.}" && pwd) || exit 99
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

for program in collectived collective; do
	[ -x "$build/$program" ] || { found "$program is not built" && finish; }
done
scratch=$(mktemp -d "${TMPDIR:-/tmp}/docs.XXXXXX") || exit 99
trap 'rm -rf "$scratch"' EXIT

"$build/collectived" --dump-states=markdown >"$scratch/states" ||
	found "collectived --dump-states=markdown failed"
sed -n '/^<!-- BEGIN STATES -->$/,/^<!-- END STATES -->$/{/^<!-- /d;p;}' docs/reference/states.md \
	>"$scratch/states.md"
diff -u "$scratch/states.md" "$scratch/states" >&2 ||
	found "docs/reference/states.md is not what the agent prints: make regen-docs"

"$build/collectived" --dump-findings >"$scratch/findings" || found "collectived --dump-findings failed"
sed '1,/^<!-- BEGIN FINDINGS -->$/d' docs/reference/findings.md | diff -u - "$scratch/findings" >&2 ||
	found "docs/reference/findings.md is not what the agent prints: make regen-docs"

"$build/collectived" --help | grep -oE -- '--[a-z-]+' | sort -u >"$scratch/options"
[ -s "$scratch/options" ] || found "collectived --help names no option"
sed -n '/^\.Sh OPTIONS$/,/^\.El$/{s/^\.It.*Fl -\([a-z-]*\).*/--\1/p;}' docs/man/collectived.8 | sort -u \
	>"$scratch/options.8"
diff -u "$scratch/options.8" "$scratch/options" >&2 ||
	found "the options in docs/man/collectived.8 are not those of collectived --help"

# The fragments that link to the headings of a page, as GitHub forms them.
fragments() {
	sed -n 's/^##* //p' "$1" | tr '[:upper:] ' '[:lower:]-' | LC_ALL=C tr -cd 'a-z0-9_\n-'
}

# A command is what stands behind "collective " in a code span or behind a prompt.
"$build/collective" --help | sed -n 's/^  \([a-z][a-z-]*\).*/\1/p' | sort -u >"$scratch/verbs"
[ -s "$scratch/verbs" ] || found "collective --help names no command"
for text in README.md docs/*.md docs/*/*.md; do
	grep -oE '(`|]# )collective [a-z][a-z-]*' "$text" | sed 's/.* //' | sort -u >"$scratch/used"
	count_in "$text: no such command" <<END
$(comm -23 "$scratch/used" "$scratch/verbs")
END
	folder=$(dirname "$text")
	grep -oE '\]\([^)#:]+[)#]' "$text" | sed 's/^](//; s/[)#]$//' | sort -u |
		while IFS= read -r link; do
			[ -e "$folder/$link" ] || echo "$link"
		done >"$scratch/links"
	count_in "$text: leads nowhere" <"$scratch/links"
	grep -oE '\]\([^)#:]*#[^)]+\)' "$text" | sed 's/^](//; s/)$//' | sort -u |
		while IFS= read -r link; do
			page=${link%%#*}
			[ -n "$page" ] && page=$folder/$page || page=$text
			[ ! -e "$page" ] || fragments "$page" | grep -qxF -e "${link#*#}" || echo "$link"
		done >"$scratch/links"
	count_in "$text: no such heading" <"$scratch/links"
	grep -oE '`[a-z_]+/[a-z_/]+\.(c|h|def|in|conf|py|sh)\b' "$text" | tr -d '`' | sort -u |
		while IFS= read -r file; do
			for place in . agent agent/* tests/e2e; do
				[ ! -e "$place/$file" ] || continue 2
			done
			echo "$file"
		done >"$scratch/files"
	count_in "$text: no such file" <"$scratch/files"
done

# In messages, findings and the manual: "collective VERB" where a command is recommended or has options, and the options
# that follow it, with arguments between them. Those of `on` and `etcdctl` belong to another program, and
# etcdctl's grant-permission names a role that is called collective.
"$build/collective" --words >"$scratch/words" || found "collective --words failed"
# shellcheck disable=SC2016,SC2046 # the variables are perl's; no file has a blank in its name
! command -v perl >/dev/null 2>&1 || perl -e '
	my %options = map { my ($verb, @own) = split; $verb => {map { $_ => 1 } @own, qw(-s --socket -h --help)} }
		split /\n/, do { local $/; <STDIN> };
	my $argument = qr/[A-Z%\$\/][\w%\/.,]*|[a-z]+\d[\w,]*|enable|disable|\d\w*|"[^"\n]*"/;
	for my $file (@ARGV) {
		open(my $in, "<", $file) or die "$file: $!";
		my $text = do { local $/; <$in> };
		if ($file =~ /\.(c|h|def)$/) {
			$text =~ s{/\*.*?\*/}{}gs;
			$text =~ s/"\s*"//g;
		} elsif ($file =~ /\.\d$/) {
			$text =~ s/^\.Cm (?=[\w-]+ Fl )/collective /mg if $file =~ /collective\.1$/;
			$text =~ s/ Fl / -/g;
		} else {
			$text =~ s/(?<=\S)\n(?=\S)/ /g;
		}
		while ($text =~ /(`|\x27|\brun:? |\bor: |\]\# )?(?<![\w\/.-])(?<!permission\ )collective\ ([a-z][a-z-]*)\b((?:\ (?:--?[a-z][a-z-]*|$argument))*)/g) {
			my ($recommended, $verb, $rest) = ($1, $2, $3);
			my @used = $rest =~ /\ (--?[a-z][a-z-]*)/g;
			if (!$options{$verb}) {
				print "$file: collective $verb\n" if $recommended || @used;
			} elsif ($verb ne "on" && $verb ne "etcdctl") {
				print "$file: collective $verb $_\n" for grep { !$options{$verb}{$_} } @used;
			}
		}
	}' README.md docs/*.md docs/*/*.md docs/man/*.[1-8] $(product_files) $(find agent -name '*.def') \
	<"$scratch/words" >"$scratch/unknown" || found "perl failed"
[ ! -e "$scratch/unknown" ] || count_in "no such command or option" <"$scratch/unknown"

grep -rhoE 'docs/[a-z/]+\.md' agent cli etc tests | sort -u |
	while IFS= read -r page; do
		[ -e "$page" ] || echo "$page"
	done >"$scratch/pages"
count_in "named in the source: no such page" <"$scratch/pages"

version=$("$build/collective" --version | sed 's/.* //')
grep -noE '(^|[^.0-9])0\.[1-9][0-9]*\.0([^.0-9]|\.?$|\. )' README.md docs/*.md | grep -vF "$version" >"$scratch/releases"
count_in "a former release in the guide" <"$scratch/releases"
finish
