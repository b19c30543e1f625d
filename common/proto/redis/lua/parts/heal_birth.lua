--include parts/heal_evicts.lua

-- A store that evicts any key may evict the hash with its flags, too. A new `birth` shows that.
local function note_birth(unique)
	if evicts() == 2 then
		redis.call('HSETNX', REDIS_HEAL_KEY, 'birth', unique)
	end
end
