-- At the source. import_dump.lua for many keys: see redis_batch.h.
local max_bytes = tonumber(ARGV[3])
local keys = { unpack(ARGV, 4) }

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/find.lua
--include parts/dump.lua
--include parts/each.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
return each(1, #keys, 1, function(i)
	local name, kind, given = find(move, keys[i])
	if kind == 'none' then
		return given == 1 and { ok = 'GIVEN' }
	end
	local value, size = dump(name, kind, max_bytes)
	if not value then
		return { err = 'BIGKEY goes in pieces' }, 32768
	end
	local left_ms = redis.call('PTTL', name)
	if left_ms == -1 and given == 0 then
		return value, size -- the short answer, for most keys
	end
	return { value, left_ms, given }, size
end)
