--include parts/replicate_effects.lua
--include parts/dump_with_flag.lua
--include parts/digits.lua

-- A key's DUMP, its lifetime for RESTORE, and a text that changes when either does. All three are
-- empty for a missing key.
local function dump_and_stamp(key)
	local left_ms = redis.call('PTTL', key)
	local ends = redis.pcall('PEXPIRETIME', key)
	if type(ends) ~= 'number' then -- before Redis 7.0
		local now = redis.call('TIME')
		ends = left_ms < 0 and -1 or math.floor((now[1] * 1000 + now[2] / 1000 + left_ms) / 20)
	end
	local value = dump_with_flag(redis.call, key)
	if not value then
		return '', '', ''
	end
	local lifetime = left_ms < 0 and 0 or math.max(left_ms, 1)
	return value, digits(lifetime), redis.sha1hex(value) .. digits(ends)
end
