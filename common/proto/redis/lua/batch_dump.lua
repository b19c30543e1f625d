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
-- A short string without a lifetime goes as it is: DUMP and RESTORE cost more than they save.
local plain_max_bytes = math.min(max_bytes, 512)
local plain_end = tostring(plain_max_bytes)

return each(1, #keys, 1, function(i)
	local name, kind, given = find(move, keys[i])
	if kind == 'none' then
		return given == 1 and { ok = 'GIVEN' }
	end
	local left_ms = redis.call('PTTL', name)
	local is_ordinary = left_ms == -1 and given == 0
	if is_ordinary and kind == 'string' then
		local text = redis.pcall('GETRANGE', name, '0', plain_end)
		if #text > 0 and #text <= plain_max_bytes then -- an error has the length 0
			return text, #text
		end
	end
	local value, size = dump(name, kind, max_bytes)
	if not value then
		return { err = 'BIGKEY goes in pieces' }, 32768
	end
	if is_ordinary then
		return { value }, size
	end
	return { value, left_ms, given }, size
end)
