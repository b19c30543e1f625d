-- A lease says which worker mends the notes of a rack. The rack '' stands for the comparison after
-- a restart. A lease that is not renewed ends after 5 s.
--include parts/heal_now.lua

-- A full store refuses the write, and is mended without a lease.
local function take_lease(rack, worker)
	redis.pcall('HSET', REDIS_HEAL_KEY, 'lease/' .. rack,
		string.format('%s %d', worker, now_ms() + 5000))
end
