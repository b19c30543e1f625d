-- Notes the server's run id under this mark, unless one is noted already. Returns the noted one.
local epoch_key = KEYS[1]
local run_key = KEYS[2]
local mark = ARGV[1]
local run_id = ARGV[2] -- '': only ask

--include parts/wrong_mark.lua
--include parts/write_even_if_full.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
write_even_if_full()
if run_id ~= '' then
	redis.call('SET', run_key, run_id, 'NX')
end
return redis.call('GET', run_key)
