-- Sets the server's mark, unless it has a later one. At a store's target it also notes which
-- process has taken the mark first: see record_run_id.lua.
local epoch_key = KEYS[1]
local label_key = KEYS[2]
local run_key = KEYS[3] -- or nil
local mark = ARGV[1]
local checks_label = ARGV[2] == '1'
local run_id = ARGV[3]
local is_in_use = ARGV[4] == '1' -- keys have moved under this mark

--include parts/later_mark.lua
--include parts/drop_run_ids.lua
--include parts/write_even_if_full.lua

local refusal = later_mark(epoch_key, mark)
if refusal then
	return refusal
end
if checks_label then
	local ok, label = pcall(cjson.decode, redis.call('GET', label_key) or '{}')
	local epoch = tonumber(mark:match('^%d+'))
	if ok and label.ring and label.ring ~= '' and tonumber(label.epoch) >= epoch then
		return redis.error_reply('LABEL is of epoch ' .. label.epoch)
	end
end
write_even_if_full()
local found = redis.call('GET', epoch_key) or ''
if found:match('^%d+') ~= mark:match('^%d+') then
	drop_run_ids(found)
end
if run_key then
	local has_lost_it = is_in_use and found ~= mark
	redis.call('SET', run_key, has_lost_it and 'an earlier process' or run_id, 'NX')
end
return redis.call('SET', epoch_key, mark)
