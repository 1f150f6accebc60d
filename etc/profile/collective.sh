# Passes the typed line to collective(1), nodeattrib(8) and the other commands, for bash at a terminal. With
# it they detect and refuse a noderange that the shell has replaced by the name of a file, see noderange(5).
# Upstream's programs of the same names read CURRENT_CMDLINE, too. The history lacks the commands of a function, and
# may lack a line that begins with a blank, so the command itself is passed as well.
#
# These are functions, because after `alias sudo='sudo '` an alias would become arguments of sudo. Scripts inherit no
# functions. A function of the site stays.
if [ -n "${BASH_VERSION-}" ] && [ "${-#*i}" != "$-" ]; then
	_collective_run() {
		set -- "COLLECTIVE_TYPED=${_collective_typed-$1}" "$@"
		unset _collective_typed
		# With this, `kill $!` ends a command in the background, and not only its subshell.
		# shellcheck disable=SC3028
		[ "$BASHPID" = $$ ] || set -- "COLLECTIVE_SUBSHELL=$BASHPID" "$@"
		CURRENT_CMDLINE=$(HISTTIMEFORMAT='' builtin history 1) env "$@"
	}
	# In the body of a function, BASH_COMMAND is no longer the call. A redirection of the function is expanded earlier,
	# so this one notes the call. It yields 2>&2.
	# shellcheck disable=SC2016
	_collective_note='2>&"${_collective_stderr#"${_collective_typed:=$BASH_COMMAND}"}"' _collective_stderr=2
	for _collective_command in collective nodeattrib nodegroupattrib nodelist nodedefine \
		nodegroupdefine noderemove nodegroupremove noderename nodegrouprename; do
		unalias "$_collective_command" 2>/dev/null || :
		# shellcheck disable=SC3044
		declare -F "$_collective_command" >/dev/null ||
			eval "function $_collective_command { _collective_run $_collective_command \"\$@\"; } $_collective_note"
	done
	unset _collective_command _collective_note
fi
