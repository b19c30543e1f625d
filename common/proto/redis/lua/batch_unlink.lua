-- At the source. import_unlink.lua for many keys: see redis_batch.h.
local keys = { unpack(ARGV, 4) }

--wrap parts/quietly.lua
--include parts/records.lua

-- The short way, as in import_unlink.lua: a store that has kept copies under this mark and no
-- other. It ends at the first key that the server lacks, or was given.
local function rename_keys(mark, records_key, marks_key)
	local known = redis.call('SMEMBERS', marks_key)
	local records = #known == 1 and known[1] == mark and read_records(records_key, keys)
	local prefix = REDIS_KEPT_PREFIX .. mark .. ':'
	local results = {}
	for i = 1, records and #keys or 0 do
		if records[i] or redis.pcall('RENAME', keys[i], prefix .. keys[i]).err then
			break
		end
		results[i] = 1
	end
	if #results > 0 then
		redis.call('INCRBY', REDIS_ROOM_PREFIX .. mark:match('^%d+'), #results)
		return results
	end
end
if ARGV[2]:match('^%d+') == '1' and redis.call('GET', KEYS[2]) == ARGV[1] then
	local results = rename_keys(ARGV[1], KEYS[3], KEYS[4])
	if results then
		return results
	end
end

--include parts/move.lua
--include parts/unlink.lua
--include parts/each.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
return each(1, #keys, 1, function(i)
	return unlink(move, keys[i])
end)
