-- At the source. Returns a key's dump, its milliseconds to live and `given` (see find()). Without
-- such a key it answers as absence() does.
local key = KEYS[1]
local max_bytes = tonumber(ARGV[3])
local is_recorded = ARGV[4] == '1' -- the target has just shown its record of the key

--wrap parts/quietly.lua
--include parts/dump_with_flag.lua

-- The short way: a string on its way forward. It comes before the other parts, because each call
-- of a script defines their functions anew. That takes a fifth of the time.
if KEYS[3]:sub(-1) ~= 'r' and redis.call('GET', KEYS[2]) == ARGV[1] then
	local is_string = redis.call('TYPE', key).ok == 'string'
	local is_short = is_string and redis.call('STRLEN', key) <= max_bytes
	local value = is_short and dump_with_flag(redis.pcall, key)
	if type(value) == 'string' then
		return { value, redis.call('PTTL', key), 0 }
	end
end

--include parts/move.lua
--include parts/find.lua
--include parts/absence.lua
--include parts/dump.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
move.is_recorded = is_recorded
local name, kind, given = find(move, key)
if kind == 'none' then
	return absence(move, given)
end
local value = dump(name, kind, max_bytes)
if not value then
	return redis.error_reply('BIGKEY goes in pieces')
end
return { value, redis.call('PTTL', name), given }
