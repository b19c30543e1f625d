-- The state of a key is a text that changes with it: 'DIGEST DEADLINE', or '' if there is no such
-- key. Also returns its dump and its lifetime.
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
		deadline = math.floor((time[1] * 1000 + time[2] / 1000 + ttl) / 1000) * 1000
	end
	local state = string.format('%s %.0f', string.sub(redis.sha1hex(dump), 1, 16), deadline)
	return state, dump, ttl < 0 and 0 or math.max(ttl, 1)
end
