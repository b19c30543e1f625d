-- Sets the server's mark, unless it has a later one.
local epoch_key = KEYS[1]
local label_key = KEYS[2]
local mark = ARGV[1]
local checks_label = ARGV[2] == '1'

--include parts/later_mark.lua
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
return redis.call('SET', epoch_key, mark)
