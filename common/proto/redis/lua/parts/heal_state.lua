-- The state of a key as a text that changes with each write: 'DIGEST BYTES DEADLINE', or '' if
-- there is no such key. Also returns its dump and its lifetime.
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
	return string.format('%s %d %.0f', redis.sha1hex(dump), #dump, deadline), dump,
		ttl < 0 and 0 or math.max(ttl, 1)
end
