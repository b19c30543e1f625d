--include parts/is_blessed.lua

-- Returns the reply to DUMP, behind REDIS_BLESSED_BYTE (redis_import.h) if the key is blessed.
-- `call` is redis.call or redis.pcall.
local function dump_with_flag(call, name)
	local value = call('DUMP', name)
	if type(value) == 'string' and is_blessed(name) then
		return string.char(REDIS_BLESSED_BYTE) .. value
	end
	return value
end
