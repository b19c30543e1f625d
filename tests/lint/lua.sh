#!/bin/sh
# lua.sh - luacheck over each whole script, and over each part with only the parts that it includes.
# So a part cannot use KEYS, ARGV, or a name of the script around it. No C file may hold Lua.
command -v luacheck >/dev/null || { echo "luacheck is not installed: deploy/install-deps.sh"; exit 1; }
lua=common/proto/redis/lua
out=$(mktemp -d) || exit 1
trap 'rm -rf "$out"' EXIT
mkdir "$out/parts"
for file in "$lua"/*.lua "$lua"/parts/*.lua; do
	awk -v folder="$lua/" -f "$lua/join.awk" "$file" >"$out/${file#"$lua"/}" || exit 1
done
macros=$(sed -nE 's/^#define ([A-Z]+_[A-Z_]+)[[:space:]].*/\1/p' common/proto/redis/*.h common/model/pool/*.h)

check() { # FILES... OPTIONS...
	# shellcheck disable=SC2086
	luacheck "$@" --quiet --no-color --no-config --std lua51 --max-line-length 100 \
		--read-globals redis cjson cmsgpack struct $macros
}

status=0
cd "$out" || exit 1
check ./*.lua --read-globals KEYS ARGV --ignore 431 || status=1 # 431: a parameter hides a name
check parts/*.lua --ignore 211 || status=1 # a part defines names for others
cd "$OLDPWD" || exit 1
if grep -rnE --include='*.[ch]' 'redis\.p?call' agent common proxy; then
	echo "Lua belongs into $lua"
	status=1
fi
exit $status
