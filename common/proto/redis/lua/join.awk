# awk -v folder=FOLDER/ -f join.awk SCRIPT - print a whole script.
# A line "--include FILE" becomes that file of the folder, unless the script has it already.
# "--wrap parts/NAME.lua" does the same, and hands the rest of the script to NAME() as a function.

function join(path,    line, status) {
	if (path in joined) return
	joined[path] = 1
	while ((status = (getline line <path)) > 0) {
		if (line ~ /^--include /) join(folder substr(line, length("--include ") + 1))
		else if (line ~ /^--wrap /) wrap(substr(line, length("--wrap ") + 1))
		else print line
	}
	if (status < 0) {
		print ARGV[1] ": cannot read " path >"/dev/stderr"
		exit 1
	}
}

function wrap(file) {
	join(folder file)
	gsub(/^.*\/|\.lua$/, "", file)
	print "return " file "(function()"
	is_wrapped = 1
}

BEGIN {
	join(ARGV[1])
	if (is_wrapped) print "end)"
}
