--include parts/heal_info.lua

-- At the target, after it has recorded up to `added` keys with names like `key`. A record can take
-- as much memory as a small key, and a cache would evict clients' keys to keep it. So a cache that
-- is nearly full evicts the records when they take more than a hundredth of its memory: see
-- wrong_records().
local function bound_records(move, added, key)
	local always_kept = 1024 -- each eviction makes the values on their way be read again
	local look_every = 256
	local field_bytes = 80 -- what a field of a hash costs besides its name
	if move.store then
		return
	end
	local count = redis.call('HLEN', move.records)
	if count < always_kept or count % look_every >= added then
		return
	end
	local info = redis.pcall('INFO', 'memory')
	local limit = type(info) == 'string' and number_in(info, 'maxmemory') or 0
	local is_nearly_full = limit > 0 and (number_in(info, 'used_memory') or 0) > limit * 0.9
	if is_nearly_full and count * (field_bytes + #key) > limit / 100 then
		redis.call('UNLINK', move.records)
	end
end
