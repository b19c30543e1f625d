-- Replaces the server's label. Returns 1, or 0 if the label is no longer the one that was read.
local label_key = KEYS[1]
local epoch_key = KEYS[2]
local old_label = ARGV[1]
local new_label = ARGV[2]
-- A mark beside no label, or beside that of another cluster, has numbers that mean nothing here.
local deletes_mark = ARGV[3] == '1'

--include parts/write_even_if_full.lua
--include parts/drop_run_ids.lua

if (redis.call('GET', label_key) or '') ~= old_label then
	return 0
end
write_even_if_full()
if deletes_mark then
	drop_run_ids(redis.call('GET', epoch_key) or '')
	redis.call('UNLINK', epoch_key)
end
redis.call('SET', label_key, new_label)
-- A promotion must prefer a replica with this label to one without it.
if redis.call('GET', REDIS_PROGRESS_KEY) then
	redis.call('INCRBY', REDIS_PROGRESS_KEY, 1)
end
return 1
