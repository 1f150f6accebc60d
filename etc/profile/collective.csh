# Passes the typed line to collective(1), nodeattrib(8) and the other commands, for csh and tcsh at a
# terminal. With it they detect and refuse a noderange that the shell has replaced by the name of a file, see
# noderange(5).
if ($?prompt) then
	foreach _collective_command (collective nodeattrib nodegroupattrib nodelist nodedefine \
		nodegroupdefine noderemove nodegroupremove noderename nodegrouprename)
		alias $_collective_command \
			'env CURRENT_CMDLINE="`_collective_line`" COLLECTIVE_TYPED='$_collective_command $_collective_command
	end
	unset _collective_command
	# While a loop runs, the history ends with its "end", and all of its lines count as the typed one.
	# Each use of an alias in the loop adds a hidden entry to the history, hence the large count.
	alias _collective_line 'history -h 1000000 | tac | awk -v ORS=";" $_collective_loop:q'
	set _collective_loop = 'NR == 1 || open > 0 { print; open += ($1 == "end") - ($1 ~ /^(foreach|while)$/) }'
endif
