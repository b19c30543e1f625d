--include parts/write_even_if_full.lua

-- At the target, before it takes a value. Returns an error reply with the id of the records if the
-- value was read under another id, else nil. A cache may evict the records, and then gets a new id.
-- The records of a store have no id until a checkpoint frees some.
local function wrong_records(move)
	if not move.records_id then
		return nil
	end
	local id = redis.call('HGET', move.records, REDIS_RECORDS_ID_KEY)
	if id == move.records_id or (move.store and not id) then
		return nil
	end
	if not id then
		local now = redis.call('TIME')
		id = now[1] .. string.format('%06d', now[2])
		write_even_if_full()
		redis.call('HSET', move.records, REDIS_RECORDS_ID_KEY, id)
	end
	return redis.error_reply('RECORDS ' .. id)
end
