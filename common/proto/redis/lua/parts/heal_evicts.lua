--include parts/heal_info.lua

-- 0: the store has evicted no key; 1: only keys with a lifetime; 2: any keys.
local function evicts()
	if (number_in(redis.call('INFO', 'stats'), 'evicted_keys') or 0) == 0 then
		return 0
	end
	return string.find(redis.call('INFO', 'memory'), 'maxmemory_policy:volatile') and 1 or 2
end
