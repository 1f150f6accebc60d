#!/bin/sh
# Blanks, forbidden functions, line comments, things left to do.
set -u
cd "${top_srcdir:-.}" || exit 99
# shellcheck source=tests/lint/lib.sh
. tests/lint/lib.sh

count_in 'blanks at the end of a line' <<END
$(c_files | xargs grep -lE '[[:blank:]]$')
END
count_in 'no newline at its end' <<END
$(c_files | xargs grep -Lzs -P '\n\z')
END

# shellcheck disable=SC2046
count_in 'forbidden function' <<END
$(awk -f tests/lint/strip.awk $(product_files) |
	grep -E '(^|[^A-Za-z0-9_])(strcpy|strcat|strncpy|strncat|sprintf|vsprintf|strtok|strtok_r|atoi|atol|atoll|atof|strtol|strtoll|strtoul|strtoull|gets|scanf|sscanf|fscanf|alloca|system|popen|tmpnam|mktemp|rand|srand|asctime|ctime|gethostbyname|readdir_r|usleep|sleep)[[:space:]]*\(')
END
count_in 'module of the log that inspect/command_log.c does not list' <<END
$(grep -rhoE '(log_(error|warning|info|debug)\(|report_new\([^"]*)"[a-z]+"' agent |
	sed 's/.*"\([a-z]*\)"/\1/' | sort -u | while IFS= read -r module; do
		sed -n '/log_modules\[\]/,/;/p' agent/operations/inspect/command_log.c | grep -q "\"$module\"" || echo "$module"
	done)
END
# shellcheck disable=SC2046
count_in 'line comment' <<END
$(awk -f tests/lint/strip.awk $(c_files) | grep -E '^[^:]*:[0-9]+:.*//')
END
# shellcheck disable=SC2046
count_in 'left to do' <<END
$(grep -nE '(^|[^A-Za-z])(TO''DO|FIX''ME|XX''X|HA''CK)([^A-Za-z]|$)' $(c_files))
END
finish
