-- Deletes all copies that the gutter has at this server, and the key that says so. Returns nil.
local pool = ARGV[1]

--include parts/replicate_effects.lua

-- A user who may not read this key has written no copies either.
if redis.pcall('EXISTS', REDIS_GUTTER_USED_PREFIX .. pool) ~= 1 then
	return nil
end
local cursor = '0'
repeat
	local scan = redis.call('SCAN', cursor, 'MATCH', OWN_GUTTER_PREFIX .. '*', 'COUNT', 1000)
	for _, key in ipairs(scan[2]) do
		redis.call('UNLINK', key)
	end
	cursor = scan[1]
until cursor == '0'
return nil
