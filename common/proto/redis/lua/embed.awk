# embed.awk SCRIPT... - print C that defines lua_NAME[] for each whole script NAME.lua.
# It drops comments and blanks, keeps the line numbers, and puts in the values of C macros.

function fail(why) {
	print FILENAME ":" FNR ": " why >"/dev/stderr"
	failed = 1
	exit 1
}

function end_script() {
	if (name != "") print "\t;"
	if (name ~ /^mutated_/) print "#endif"
}

# A token as it stands inside a C string.
function in_c(token) {
	if (token ~ /^[A-Z_]+_(KEY|PREFIX|CHANNEL)$/) return "'\" " token " \"'"
	if (token ~ /^[A-Z]+_[A-Z_]+$/) return "\" VALUE_OF(" token ") \""
	gsub(/[\\"?]/, "\\\\&", token)
	return token
}

# Would the two tokens become another one without a blank between them?
function need_blank(before, token) {
	if (before ~ /[A-Za-z0-9_]$/ && token ~ /^[A-Za-z0-9_]/) return 1
	return (before ~ /^[0-9]/ && token == ".") || (before == "-" && token == "-")
}

BEGIN {
	print "/* Made by common/proto/redis/lua/embed.awk. */"
	print "#include \"common/proto/redis/lua/scripts.h\"\n"
	print "#include \"common/model/pool/replication.h\""
	print "#include \"common/proto/redis/redis_heal.h\""
	print "#include \"common/proto/redis/redis_pieces.h\""
	print "#include \"common/proto/redis/redis_tags.h\"\n"
	print "#define TEXT_OF(number) #number"
	print "#define VALUE_OF(macro) TEXT_OF(macro)"
}

FNR == 1 {
	end_script()
	name = FILENAME
	sub(/.*\//, "", name)
	sub(/\.lua$/, "", name)
	if (name ~ /^mutated_/) print "#ifdef TWINRING_MUTATIONS"
	print "const char lua_" name "[] ="
}

{
	rest = $0
	text = before = ""
	while (1) {
		had_blank = sub(/^[ \t]+/, "", rest)
		if (rest ~ /^(--)?\[=*\[/ || rest ~ /^"/) fail("use only '...' for texts, and -- for comments")
		if (rest == "" || rest ~ /^--/) break
		if (!match(rest, /^('([^'\\]|\\.)*'|[A-Za-z0-9_]+)/)) RLENGTH = 1
		token = substr(rest, 1, RLENGTH)
		rest = substr(rest, RLENGTH + 1)
		text = text (had_blank && need_blank(before, token) ? " " : "") in_c(token)
		before = token
	}
	print "\t\"" text "\\n\""
}

END {
	if (!failed) end_script()
}
