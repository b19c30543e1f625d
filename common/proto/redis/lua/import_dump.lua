-- At the source. Returns a key's dump, its milliseconds to live and `given` (see find()). Without
-- such a key it returns nil, or 'GIVEN'.
local key = KEYS[1]
local max_bytes = tonumber(ARGV[3])
local is_recorded = ARGV[4] == '1' -- the target has just shown its record of the key

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/find.lua
--include parts/dump.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
move.is_recorded = is_recorded
local name, kind, given = find(move, key)
if kind == 'none' then
	return given == 1 and 'GIVEN'
end
local value = dump(name, kind, max_bytes)
if not value then
	return redis.error_reply('BIGKEY goes in pieces')
end
return { value, redis.call('PTTL', name), given }
