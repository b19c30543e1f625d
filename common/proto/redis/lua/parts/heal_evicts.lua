--include parts/heal_info.lua

local function has_counted_evictions()
	return (number_in(redis.call('INFO', 'stats'), 'evicted_keys') or 0) > 0
end

-- 0: the store has evicted no key; 1: only keys with a lifetime; 2: any keys.
-- A restart resets the count, so polls also note it in the store.
local function evicts()
	if not has_counted_evictions() and redis.call('HEXISTS', REDIS_HEAL_KEY, 'evicted') == 0 then
		return 0
	end
	return string.find(redis.call('INFO', 'memory'), 'maxmemory_policy:volatile') and 1 or 2
end
