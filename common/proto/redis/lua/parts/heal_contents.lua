-- Equal values can have different dumps: each server has its own order, encoding and version.
-- Returns a digest of the contents, and how many elements it has read. A digest that begins with
-- '~' is only of the sizes, as reading the value would stall the store.
local function contents_of(key, dump)
	local kind = redis.call('TYPE', key).ok
	if kind == 'string' then
		-- A read changes the count that a HyperLogLog caches in its header.
		local text = redis.call('GET', key)
		return redis.sha1hex(string.sub(text, 1, 4) == 'HYLL' and string.sub(text, 17) or text), 0
	end
	local how = ({
		list = {'LLEN', 'LRANGE', key, 0, -1},
		zset = {'ZCARD', 'ZRANGE', key, 0, -1, 'WITHSCORES'},
		set = {'SCARD', 'SMEMBERS', key},
		hash = {'HLEN', 'HGETALL', key},
		stream = {'XLEN'},
	})[kind]
	if not how then
		return '', 0
	end
	local count, has_order = redis.call(how[1], key), kind ~= 'set' and kind ~= 'hash'
	if not how[2] or count > 20000 or #dump > 16 * HEAL_DUMP_BYTES then
		return string.format('~%s %d %d', kind, count, has_order and 0 or #dump), 0
	end
	local items, sum = redis.call(unpack(how, 2)), 0
	local step = (kind == 'hash' or kind == 'zset') and 2 or 1
	for i = 1, #items, step do
		local second = kind == 'hash' and items[i + 1] or tonumber(items[i + 1] or '')
		local hex = redis.sha1hex((kind == 'list' and i or #items[i]) .. ' ' .. items[i] ..
			(step == 2 and second or ''))
		sum = (sum + tonumber(string.sub(hex, 1, 12), 16)) % 2 ^ 48
	end
	return string.format('%s %d %.0f', kind, count, sum), count
end
