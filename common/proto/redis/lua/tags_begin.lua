-- At a target. Begins a run of the list of keys by tag: see redis_tags.c. The list is small beside
-- the keys that it names, and clients' scripts wait for it. So a full server takes it, too.
local list = KEYS[1]
local run = ARGV[2]
local from_empty = ARGV[3] == '1'

--include parts/write_even_if_full.lua

if from_empty then
	redis.call('UNLINK', list)
else
	write_even_if_full()
end
redis.call('ZADD', list, 0, 'r' .. run)
return 1
