-- At the target, after the sources have saved without these keys. Deletes their records, and gives
-- the other records a new id: see wrong_records().
local keys = { unpack(ARGV, 3) }

--include parts/move.lua
--include parts/write_even_if_full.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
write_even_if_full()
redis.call('HSET', move.records, REDIS_RECORDS_ID_KEY, move.records_id)
return redis.call('HDEL', move.records, unpack(keys))
