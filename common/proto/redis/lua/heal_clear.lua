-- Delete notes that have not changed. ARGV[1]: a unique text. Then for each: what, the
-- rack's pool, the key, the value that it must have. `what` is one of:
--   note    delete the note or report
--   report  make the note a report, whatever its value is
--   field   delete the field `key` of the store's own hash, such as a flag; the pool is ''
--   mark    replace the mark of a restart by `key`, or delete it if that is ''
--include parts/heal_index.lua
--include parts/write_even_if_full.lua
local function clear(hash, field, value)
	return redis.call('HGET', hash, field) == value and redis.call('HDEL', hash, field)
end

write_even_if_full()
local added = {}
for i = 2, #ARGV, 4 do
	local what, rack, key, value = ARGV[i], ARGV[i + 1], ARGV[i + 2], ARGV[i + 3]
	local notes, reports = REDIS_HINTS_PREFIX .. rack, REDIS_REPORTS_PREFIX .. rack
	if what == 'field' then
		clear(REDIS_HEAL_KEY, key, value)
	elseif what == 'mark' then
		if clear(REDIS_HEAL_KEY, 'restart', value) and key ~= '' then
			redis.call('HSET', REDIS_HEAL_KEY, 'restart', key)
		end
	elseif what == 'report' then
		value = redis.call('HGET', notes, key)
		if value and clear(notes, key, value) then
			added[rack] = (added[rack] or 0) - 1 + redis.call('HSET', reports, key, value)
		end
	elseif clear(notes, key, value) or clear(reports, key, value) then
		added[rack] = (added[rack] or 0) - 1
	end
end
for rack, count in pairs(added) do
	index_notes(rack, ARGV[1], count)
end
return 1
