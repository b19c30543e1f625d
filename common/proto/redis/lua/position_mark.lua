-- A proxy records how far the primary has come in one of its connections.
local positions = KEYS[1]
local connection = ARGV[1]
local offset = ARGV[2]
local database = ARGV[3] -- of the positions; nil: that of the connection

--include parts/write_even_if_full.lua

local FIELDS_MAX = 16384 -- most belong to closed connections then; the others come back

if database then
	redis.call('SELECT', database)
end
write_even_if_full()
local is_new = redis.call('HSET', positions, connection, offset) == 1
if is_new and redis.call('HLEN', positions) > FIELDS_MAX then
	redis.call('UNLINK', positions)
end
return 1
