-- At the target. Takes the answer of tags_dump.lua, and returns the keys that count as moved now.
local first_key = 5 -- its place in ARGV

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/wrong_records.lua
--include parts/restore.lua
--include parts/bound_records.lua

local move, refusal = begin_move(KEYS, ARGV)
refusal = refusal or wrong_records(move)
if refusal then
	return refusal
end
local done = {}
for i = first_key, #ARGV, 4 do
	local key, left_ms, given, value = unpack(ARGV, i, i + 3)
	if not failed(restore(move, key, left_ms, given == '1', value)) then
		table.insert(done, key)
	end
end
bound_records(move, #done, done[1])
return done
