-- Deletes the server's mark. Returns 1, or 0 if there was none. It refuses if a later mark is in
-- force, or if the server belongs to another pool, whose keys may be moving.
local epoch_key = KEYS[1]
local label_key = KEYS[2]
local mark = ARGV[1]
local pool = ARGV[2]

--include parts/later_mark.lua
--include parts/drop_run_ids.lua

local refusal = later_mark(epoch_key, mark)
if refusal then
	return refusal
end
local ok, label = pcall(cjson.decode, redis.call('GET', label_key) or '{}')
if not ok or (label.pool and label.pool ~= pool) then
	return redis.error_reply('LABEL is of another pool')
end
drop_run_ids(redis.call('GET', epoch_key) or '')
return redis.call('UNLINK', epoch_key)
