# Passes the typed line to collective(1), nodeattrib(8) and the other commands, for bash at a terminal. With
# it they detect and refuse a noderange that the shell has replaced by the name of a file, see noderange(5).
# Upstream's programs of the same names read CURRENT_CMDLINE, too. The history lacks the commands of a function, and
# may lack a line that begins with a blank, so the command itself is passed as well.
if [ -n "${BASH_VERSION-}" ] && [ -n "${PS1-}" ]; then
	for _collective_command in collective nodeattrib nodegroupattrib nodelist nodedefine \
		nodegroupdefine noderemove nodegroupremove noderename nodegrouprename; do
		# shellcheck disable=SC2139
		alias "$_collective_command=CURRENT_CMDLINE=\$(HISTTIMEFORMAT= builtin history 1) \
COLLECTIVE_TYPED=\$BASH_COMMAND $_collective_command"
	done
	unset _collective_command
fi
