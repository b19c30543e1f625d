--include parts/settle.lua
--include parts/write_even_if_full.lua

-- At the target of a cache, before the script's first write. Lets a full server record that `key`
-- is absent, as DEL must work there. A server that cannot evict would grow by these records without
-- end. So this evicts all records now and then, as any other cache may: see wrong_records().
local function make_room_for_record(move, key)
	local excess_max_bytes = 256 * 1024
	local field_bytes = 80 -- what a field of a hash costs besides its name
	if not is_oom(redis.pcall('SET', RESP_OWN_PREFIX .. 'none', '', 'XX')) then
		return
	end
	write_even_if_full()
	if redis.call('HEXISTS', move.records, key) == 1 then
		return
	end
	local excess = tonumber(redis.call('HGET', move.records, REDIS_RECORDS_EXCESS_KEY)) or 0
	if excess > excess_max_bytes then
		redis.call('UNLINK', move.records)
		excess = 0
	end
	redis.call('HSET', move.records, REDIS_RECORDS_EXCESS_KEY, excess + #key + field_bytes)
end
