-- At a target. Adds entries to the list of keys by tag. Returns 1, or 0 if the list of this run is
-- gone.
local list = KEYS[1]
local run = ARGV[2]
local first_entry = 3 -- its place in ARGV

--include parts/write_even_if_full.lua

if not redis.call('ZSCORE', list, 'r' .. run) then
	return 0
end
write_even_if_full()
for i = first_entry, #ARGV do
	redis.call('ZADD', list, 0, ARGV[i])
end
return 1
