-- Labels a server as the primary, and writes how many copies a write needs. Returns 1, or 0 if the
-- label is no longer the one that was read: the label keeper writes its other members.
local counter = KEYS[1]
local label_key = KEYS[2]
local copies_key = KEYS[3]
local counter_start = ARGV[1]
local old_label = ARGV[2]
local new_label = ARGV[3]
local copies = ARGV[4]

--include parts/write_even_if_full.lua
--include parts/raise_progress.lua

if (redis.call('GET', label_key) or '') ~= old_label then
	return 0
end
write_even_if_full()
raise_progress(counter, counter_start)
redis.call('SET', copies_key, copies)
redis.call('SET', label_key, new_label)
return 1
