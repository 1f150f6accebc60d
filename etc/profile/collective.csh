# Passes the typed command to collective(1), nodeattrib(8) and the other commands, for csh and tcsh at a
# terminal. With it they detect and refuse a noderange that the shell has replaced by the name of a file, see
# noderange(5).
if ($?prompt) then
	foreach _collective_command (collective nodeattrib nodegroupattrib nodelist nodedefine \
		nodegroupdefine noderemove nodegroupremove noderename nodegrouprename)
		alias $_collective_command '(set _typed = ('$_collective_command' \!*:q); _collective_pass; \\
			env '$_collective_command' \!*)'
	end
	unset _collective_command
	# While a loop runs, the history ends with "end". The values of its variable are in a line before that.
	# Each use of an alias in the loop adds a hidden entry to the history, hence the large count.
	alias _collective_pass 'setenv COLLECTIVE_TYPED "$_typed"; \\
		if ("`history -h 1000000 | tail -n 1`" =~ *end) \\
			set _typed = ($_typed:q ";" "`history -h 1000000 | grep -w foreach | tail -n 3`"); \\
		setenv CURRENT_CMDLINE "$_typed"'
endif
