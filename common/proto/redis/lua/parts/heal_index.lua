--include parts/heal_now.lua

-- The field lease/RACK exists while the store has notes or reports for the rack, and `version`
-- changes with them. A proxy of 0.3.0 takes the field for another proxy's lease, and mends nothing.
local function index_notes(rack, version)
	if redis.call('EXISTS', REDIS_NOTES_PREFIX .. rack, REDIS_REPORTS_PREFIX .. rack) == 0 then
		redis.call('HDEL', REDIS_HEAL_KEY, 'lease/' .. rack)
	else
		redis.call('HSET', REDIS_HEAL_KEY, 'lease/' .. rack,
			string.format('%s %.0f', version, now_ms() + 10000))
	end
end
