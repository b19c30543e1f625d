-- A proxy raises the progress counter of a primary that refuses INCR, or from another database.
local counter = KEYS[1]
local database = ARGV[1] -- of the counter; nil: that of the connection

--include parts/write_even_if_full.lua

if database then
	redis.call('SELECT', database)
	local count = redis.pcall('INCRBY', counter, 1)
	if type(count) == 'number' then
		return count
	end
end
write_even_if_full()
return redis.call('INCRBY', counter, 1) -- a ring change needs this command anyway
