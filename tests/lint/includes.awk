# Reads the page with the table of wings, then all sources of the product. Prints findings, and writes to the
# file `edges`, for tsort, which folder includes which within a wing, and which module includes which in app/.

# Sets wing, folder and module (the name as it is included, without .c or .h).
function locate(path,    part, n) {
	n = split(path, part, "/")
	wing = folder = ""
	if (n <= 3 && part[1] == "cli")
		wing = folder = "cli"
	else if (n == 3 && part[2] == "app")
		wing = folder = "app"
	else if (n == 4 && part[1] == "agent" && part[2] != "app") {
		wing = part[2]
		folder = part[3]
	}
	module = folder "/" substr(part[n], 1, length(part[n]) - 2)
	if (wing == "cli")
		module = substr(path, 1, length(path) - 2)
}

function may_include(target) {
	if (target == folder)
		return 1
	if (!(target in wing_of))
		return 0
	if (wing == "cli")
		return target == "base" || target == "wire" || wing_of[target] == "logic"
	if (wing == "logic")
		return target == "base" || wing_of[target] == "logic"
	return rank[wing_of[target]] <= rank[wing]
}

FILENAME == ARGV[1] {
	if ($0 !~ /^\| `[a-z]+\/` \|.*\|.*\|$/)
		next
	split($0, cell, / *\| */)
	wing = cell[2]
	gsub(/[`\/]/, "", wing)
	if ("app" in rank)
		next
	rank[wing] = ++rows
	count = split(wing == "app" ? "app" : cell[3], names, /, */)
	for (i = 1; i <= count; i++) {
		if (names[i] in wing_of)
			print FILENAME ": " names[i] " is listed twice"
		wing_of[names[i]] = wing
	}
	next
}

FNR == 1 { locate(FILENAME) }

/^#[ \t]*include[ \t]*[<"]/ {
	match($0, /[<"][^>"]*[>"]/)
	included = substr($0, RSTART, RLENGTH)
	nth[FILENAME, ++seen[FILENAME]] = included
	if (included == "\"config.h\"") {
		if (FILENAME ~ /\.h$/)
			print FILENAME ": a header includes config.h"
		next
	}
	if (included ~ /^</)
		next
	name = substr(included, 2, length(included) - 2)
	target = substr(name, 1, index(name, "/") - 1)
	sub(/\.[a-z]+$/, "", name)
	if (target == "")
		print FILENAME ": " included " is included without its folder"
	else if (!may_include(target))
		print FILENAME ": " folder "/ may not include " included
	else if (wing == "app" && target == "app")
		print module, name >edges
	else if (target != folder && wing_of[target] == wing)
		print wing "/" folder, wing "/" target >edges
}

END {
	if (rows != 11)
		print ARGV[1] ": the table has " rows + 0 " wings up to app/, not 11"
	for (i = 2; i < ARGC; i++)
		exists[ARGV[i]] = 1
	for (i = 2; i < ARGC; i++) {
		file = ARGV[i]
		locate(file)
		if (wing == "")
			print file ": in no folder of a wing"
		else if (wing != "cli" && !((wing, folder) in used) && !(folder in wing_of && wing_of[folder] == wing))
			print ARGV[1] ": the row of " wing "/ lacks " folder
		used[wing, folder] = 1
		if (file !~ /\.c$/)
			continue
		if (nth[file, 1] != "\"config.h\"")
			print file ": config.h must be the first include, not " nth[file, 1]
		if ((substr(file, 1, length(file) - 1) "h") in exists && nth[file, 2] != "\"" module ".h\"")
			print file ": \"" module ".h\" must be the second include, not " nth[file, 2]
	}
	for (folder in wing_of)
		if (!((wing_of[folder], folder) in used))
			print ARGV[1] ": there is no folder " wing_of[folder] "/" folder
}
