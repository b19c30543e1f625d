-- Store notes. ARGV: the worker, a unique text, and then for each note: rack, stamp, key.
-- The worker takes the lease: only its connection keeps a mend behind its own queued writes.
--include parts/heal_lease.lua
local worker, unique = ARGV[1], ARGV[2]
local racks, suffix = {}, string.format(':%d:%s', now_ms(), unique)
for i = 3, #ARGV, 3 do
	local notes, stamp, key = REDIS_NOTES_PREFIX .. ARGV[i], ARGV[i + 1], ARGV[i + 2]
	local before = string.match(redis.call('HGET', notes, key) or '', '^%d+')
	if before and tonumber(before) > tonumber(stamp) then
		stamp = before
	end
	redis.call('HSET', notes, key, stamp .. suffix)
	if not racks[ARGV[i]] then
		racks[ARGV[i]] = true
		take_lease(ARGV[i], worker)
	end
end
return 1
