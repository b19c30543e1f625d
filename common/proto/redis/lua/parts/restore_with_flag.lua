--include parts/is_blessed.lua

-- RESTORE for a dump of dump_with_flag(). `call` works like redis.pcall. Returns the reply, also an
-- error. The second result is true if the key has the value, but could not get the flag.
local function restore_with_flag(call, name, date, value, ...)
	local blessed = value:byte() == REDIS_BLESSED_BYTE
	local reply = call('RESTORE', name, date, blessed and value:sub(2) or value, ...)
	-- RESTORE keeps the flag of a key that it replaces, and makes no key for a date that has come.
	if reply.err or blessed == is_blessed(name) or redis.call('EXISTS', name) == 0 then
		return reply
	end
	local changed = redis.pcall('BLESS', blessed and 'SET' or 'CLEAR', name, 'NO-EVICT')
	if blessed and type(changed) == 'table' then
		return { err = 'ERR BLESS: ' .. changed.err }, true
	end
	return reply
end
