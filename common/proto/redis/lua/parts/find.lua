--include parts/exists.lua
--include parts/kept_name.lua

-- At the source. Returns the name that holds the value of `key`; its type; and 1 if this server was
-- given the key on the way forward, else 0. A store also looks for a copy that it has kept: the
-- target may have lost the key in a crash. With move.is_recorded it skips a copy of this mark.
local function find(move, key)
	local name = key
	local kind = redis.call('TYPE', key).ok
	if move.store and kind == 'none' then
		for _, mark in ipairs(redis.call('SMEMBERS', move.marks)) do
			local wanted = mark ~= move.mark or not move.is_recorded
			if wanted and exists(kept_name(mark, key)) then
				name = kept_name(mark, key)
			end
		end
		if name ~= key then
			kind = redis.call('TYPE', name).ok
		end
	end
	if not move.forward_id then
		return name, kind, 0
	end
	return name, kind, redis.call('HEXISTS', REDIS_MOVED_PREFIX .. move.forward_id, key)
end
