-- `id` is that of parts/move.lua.

-- The name of a value that is not complete yet.
local function part_name(id, key)
	return REDIS_PART_PREFIX .. id .. ':' .. key
end

-- Deletes that value and its cursor. This never loses data: the copy would begin again.
local function drop_half_copy(id, key)
	redis.call('UNLINK', part_name(id, key))
	redis.call('HDEL', REDIS_PARTS_PREFIX .. id, key)
end
