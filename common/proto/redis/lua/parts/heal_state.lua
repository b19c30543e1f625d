-- Equal sets and hashes can have different dumps, as each server has its own order.
local function digest_of(key, dump)
	local kind = #dump <= HEAL_DUMP_BYTES and string.byte(dump)
	local step = (kind == 2 and 1) or (kind == 4 and 2)
	if not step then
		return redis.sha1hex(dump)
	end
	local items, sum = redis.call(step == 1 and 'SMEMBERS' or 'HGETALL', key), 0
	for i = 1, #items, step do
		local item = step == 1 and items[i] or #items[i] .. ' ' .. items[i] .. items[i + 1]
		local hex = redis.sha1hex(item)
		local number = tonumber(string.sub(hex, 1, 6), 16) * 2 ^ 24 +
			tonumber(string.sub(hex, 7, 12), 16)
		sum = (sum + number) % 2 ^ 48
	end
	return redis.sha1hex(string.format('%d %d %.0f', kind, #items, sum))
end

-- The state of a key as a text that changes with each write: 'DIGEST BYTES DEADLINE vVERSION', or
-- '' if there is no such key. Also returns its dump and its lifetime.
local function state_of(key)
	local dump = redis.call('DUMP', key)
	if not dump then
		return '', '', 0
	end
	local ttl, deadline = redis.call('PTTL', key), 0
	if ttl >= 0 then
		deadline = redis.pcall('PEXPIRETIME', key)
	end
	-- Before Redis 7 the deadline can only be worked out, and then it wavers by a millisecond.
	if type(deadline) ~= 'number' then
		local time = redis.call('TIME')
		deadline = math.floor((time[1] * 1000 + time[2] / 1000 + ttl) / 100)
	end
	local bytes = string.byte(dump) == 0 and redis.call('STRLEN', key) + 1 or #dump
	local state = string.format('%s %d %.0f v%d', digest_of(key, dump), bytes, deadline,
		string.byte(dump, -10))
	-- RESTORE adds the time to it, and the sum must fit 63 bits.
	return state, dump, ttl < 0 and 0 or math.min(math.max(ttl, 1), 2 ^ 62)
end
