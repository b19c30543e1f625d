--include parts/heal_evicts.lua
--include parts/heal_now.lua

local function count_notes(rack)
	return redis.call('HLEN', REDIS_HINTS_PREFIX .. rack) +
		redis.call('HLEN', REDIS_REPORTS_PREFIX .. rack)
end

-- The field lease/RACK exists while the store has notes or reports for the rack. It has their
-- number, and a `version` that changes with them. A proxy of 0.3.0 takes the field for another
-- proxy's lease, and mends nothing. `added` is the number of notes that the caller has added.
local function index_notes(rack, version, added)
	local field, count = 'lease/' .. rack, count_notes(rack)
	local before = string.match(redis.call('HGET', REDIS_HEAL_KEY, field) or '', '^%w+:(%d+) ')
	if before and count < before + added and evicts() == 2 then
		redis.call('HSET', REDIS_HEAL_KEY, 'flag/' .. rack, string.format('%.0f:', now_ms()))
	end
	if count == 0 then
		redis.call('HDEL', REDIS_HEAL_KEY, field)
	else
		redis.call('HSET', REDIS_HEAL_KEY, field,
			string.format('%s:%d %.0f', version, count, now_ms() + 10000))
	end
end
