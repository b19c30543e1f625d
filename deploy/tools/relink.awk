# relink.awk - prints a Markdown page with the links that it needs where it is installed.
# The first input lists "SOURCE TARGET" for all installed files, the second is the page.
# The variables `source` and `target` are the two paths of that page.
# A link to a file that is not installed becomes text that names the file.

function folder_of(path) {
	sub(/[^\/]*$/, "", path)
	return path
}

# Returns the path from the top of the source.
function resolve(link,    path) {
	path = folder_of(source) link
	while (sub(/[^\/]+\/\.\.\//, "", path)) continue
	return path
}

# Returns the link from the installed page to another installed file.
function relative(path,    base, up) {
	base = folder_of(target)
	while (substr(path, 1, length(base)) != base) {
		sub(/[^\/]+\/$/, "", base)
		up = up "../"
	}
	return up substr(path, length(base) + 1)
}

# `mark` is "!" for a picture.
function relink(mark, text, link,    anchor, path) {
	if (link ~ /^(#|[a-z]+:)/) return mark "[" text "](" link ")"
	if (match(link, /#/)) {
		anchor = substr(link, RSTART)
		link = substr(link, 1, RSTART - 1)
	}
	path = resolve(link)
	if (path in installed) return mark "[" text "](" relative(installed[path]) anchor ")"
	return text " (`" path "` in the source)"
}

NR == FNR { installed[$1] = $2; next }

/^```/ { in_code = !in_code }

{
	rest = $0
	line = ""
	while (!in_code && match(rest, /!?\[[^][]*\]\([^) ]+\)/)) {
		line = line substr(rest, 1, RSTART - 1)
		found = substr(rest, RSTART, RLENGTH - 1)
		rest = substr(rest, RSTART + RLENGTH)
		mark = sub(/^!/, "", found) ? "!" : ""
		split(substr(found, 2), part, /\]\(/)
		line = line relink(mark, part[1], part[2])
	}
	print line rest
}
