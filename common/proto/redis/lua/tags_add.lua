-- At a target. Adds entries to the list of keys by tag. Returns 1, or 0 if the list of this run is
-- gone. A list that would leave no room for keys, or for a store's writes, is deleted, with an
-- error.
local list = KEYS[1]
local run = ARGV[2]
local is_store = ARGV[3] == '1'
local first_entry = 4 -- its place in ARGV

--include parts/heal_info.lua
--include parts/write_even_if_full.lua

if not redis.call('ZSCORE', list, 'r' .. run) then
	return 0
end
local member_bytes = 100 -- what a member of a sorted set costs besides its text
local info = redis.pcall('INFO', 'memory')
local limit = type(info) == 'string' and number_in(info, 'maxmemory') or 0
local entry_bytes = member_bytes + #ARGV[first_entry]
local bytes = redis.call('ZCARD', list) * entry_bytes
local is_nearly_full = is_store
	and limit > 0
	and number_in(info, 'used_memory') - (number_in(info, 'mem_not_counted_for_evict') or 0)
		> 0.99 * limit - (#ARGV - first_entry) * entry_bytes
if limit > 0 and bytes > (is_nearly_full and 0.01 or 0.8) * limit then
	redis.call('UNLINK', list)
	return redis.error_reply('NOROOM the list would fill this server')
end
write_even_if_full()
for i = first_entry, #ARGV do
	redis.call('ZADD', list, 0, ARGV[i])
end
return 1
