--include parts/dump_with_flag.lua

local function length_of(key)
	local kind = redis.call('TYPE', key).ok
	local command = ({string = 'STRLEN', list = 'LLEN', zset = 'ZCARD', set = 'SCARD',
		hash = 'HLEN', stream = 'XLEN'})[kind]
	return command and redis.call(command, key) or 0, kind
end

-- The state of a key is a text that changes with it: 'DIGEST DEADLINE', or '' if there is no such
-- key. Also returns its dump, its lifetime and its memory. The dump of a large key would stall the
-- store. It is '' then, and the digest is 'L' and the key's length.
local function state_of(key)
	local size, ttl, deadline = redis.pcall('MEMORY', 'USAGE', key), redis.call('PTTL', key), 0
	if ttl == -2 then
		return '', '', 0, 0
	elseif ttl >= 0 then
		deadline = redis.pcall('PEXPIRETIME', key)
	end
	-- Before Redis 7 the deadline can only be worked out, and then it wavers by a millisecond.
	if type(deadline) ~= 'number' then
		local time = redis.call('TIME')
		deadline = math.floor((time[1] * 1000 + time[2] / 1000 + ttl) / 1000) * 1000
	end
	size = tonumber(size) or 0
	local length, kind, dump = 0, '', ''
	local digest
	if size > HEAL_DUMP_BYTES then
		length, kind = length_of(key)
	end
	if size > HEAL_LARGE_BYTES or (kind ~= 'string' and length > HEAL_LARGE_ELEMENTS) then
		digest = string.format('L%015.0f', length)
	else
		dump = dump_with_flag(redis.call, key) or ''
		digest = string.sub(redis.sha1hex(dump), 1, 16)
	end
	return string.format('%s %.0f', digest, deadline), dump, ttl < 0 and 0 or math.max(ttl, 1), size
end
