-- At the source. Returns four texts for each key that is absent or can be dumped: its name, its
-- milliseconds to live, `given` (see find()), and its dump or ''.
local max_bytes = tonumber(ARGV[4])
local first_key = 5 -- its place in ARGV

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/find.lua
--include parts/dump.lua
--include parts/digits.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
local texts = {}
local bytes = 0
for i = first_key, #ARGV do
	local key = ARGV[i]
	local name, kind, given = find(move, key)
	local value = kind == 'none' and '' or dump(name, kind, max_bytes)
	if value then
		table.insert(texts, key)
		table.insert(texts, digits(redis.call('PTTL', name)))
		table.insert(texts, digits(given))
		table.insert(texts, value)
		bytes = bytes + #value
	end
	if bytes > 131072 then
		break
	end
end
return texts
