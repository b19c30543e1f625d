-- Tries whether this server reads another server's dump. Returns -1 if it does, else `source`.
local test_key = KEYS[1]
local dump = ARGV[1]
local source = tonumber(ARGV[2])

--include parts/write_even_if_full.lua

write_even_if_full()
local reply = redis.pcall('RESTORE', test_key, 0, dump, 'REPLACE')
redis.call('UNLINK', test_key)
return reply.err and source or -1
