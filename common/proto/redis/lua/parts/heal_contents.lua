--include parts/heal_state.lua

-- Equal values can have different dumps: each server has its own order, encoding and version.
-- Returns a digest of the contents, and its cost in hashed elements. A digest that begins with
-- '~' is only of the sizes, as reading the value would stall the store. What follows a '/' is of
-- the order of a list.
local function contents_of(key, dump)
	local count, kind = length_of(key)
	if kind == 'string' then
		-- A read changes the count that a HyperLogLog caches in its header.
		local text = redis.call('GET', key)
		return redis.sha1hex(string.sub(text, 1, 4) == 'HYLL' and string.sub(text, 17) or text), 0
	end
	local is_long, order = count > 20000, ''
	if kind == 'stream' then
		return '~stream ' .. count, 0
	elseif kind == 'zset' then
		return redis.sha1hex(is_long and string.sub(dump, 1, -11) or -- without the version
			table.concat(redis.call('ZRANGE', key, 0, -1, 'WITHSCORES'), '\0')), count / 4
	elseif kind ~= 'list' and kind ~= 'set' and kind ~= 'hash' then
		return '', 0
	elseif is_long and kind ~= 'list' then
		return string.format('~%s %d %d', kind, count, #dump), 0
	end
	local step, sum = kind == 'hash' and 2 or 1, 0
	local items = kind == 'list' and redis.call('LRANGE', key, 0, -1) or
		redis.call(step == 2 and 'HGETALL' or 'SMEMBERS', key)
	if kind == 'list' then
		order = redis.sha1hex(table.concat(items, '\0'))
	end
	for i = 1, is_long and 0 or #items, step do
		local hex = redis.sha1hex(#items[i] .. ' ' .. items[i] .. items[i + step - 1])
		sum = (sum + tonumber(string.sub(hex, 1, 12), 16)) % 2 ^ 48
	end
	return string.format('%s %d %.0f%s%s', kind, count, sum, is_long and '' or '/', order), count
end
