-- Tell what this store knows, and mark it if it has restarted. Returns {run id, 1 if a new run
-- has all earlier writes, keys, time, mark, lease of the comparison}, and for each rack: the number
-- of its notes, its lease, the noted keys.
-- `known`: the run id that the worker saw last, '' for none; 'other' or 'empty' forces a mark.
-- `young_s`: only a store with a shorter uptime counts as restarted; '': each.
-- Then for each rack: its name, what the worker can do for it (0 nothing, 1 wait, 2 mend), and the
-- last time at which this store had no notes for it.
--include parts/heal_lease.lua
--include parts/heal_run_id.lua
--include parts/write_even_if_full.lua

local function renew_lease(rack, worker)
	local lease = redis.call('HGET', REDIS_HEAL_KEY, 'lease/' .. rack) or ''
	local owner, ends = string.match(lease, '^(%S+) (%d+)$')
	if owner and owner ~= worker and tonumber(ends) > now_ms() then
		return 0
	end
	take_lease(rack, worker)
	return 1
end

-- A snapshot brings back notes that were settled since. They would undo later writes.
local function drop_notes_before(notes, time)
	local cursor = '0'
	repeat
		local page, dropped = redis.call('HSCAN', notes, cursor, 'COUNT', 1000), 0
		for i = 1, #page[2], 2 do
			if (tonumber(string.match(page[2][i + 1], ':(%d+):')) or time) < time then
				dropped = dropped + redis.call('HDEL', notes, page[2][i])
			end
		end
		cursor = page[1]
	until cursor == '0' or dropped == 0
end

-- A weak note in a restarted store does not say that it knows better. The list is never empty.
local function noted_keys(notes, mark)
	if mark == '' or string.sub(mark, -7) == ' filled' then
		return redis.call('HKEYS', notes)
	end
	local all, keys = redis.call('HGETALL', notes), {REDIS_HEAL_KEY}
	for i = 1, #all, 2 do
		if string.sub(all[i + 1], 1, 2) ~= '1:' then
			keys[#keys + 1] = all[i]
		end
	end
	return keys
end

local function info_number(section, name)
	return tonumber(string.match(redis.call('INFO', section), '\n' .. name .. ':(%d+)'))
end

local function has_loaded_nothing()
	return info_number('persistence', 'rdb_last_load_keys_loaded') == 0 and
		info_number('persistence', 'aof_enabled') == 0
end

local worker, known, young_s = ARGV[1], ARGV[2], tonumber(ARGV[3])
local id, keys = run_id(), redis.call('DBSIZE')
local mark = redis.call('HGET', REDIS_HEAL_KEY, 'restart') or ''
local is_new = known ~= '' and known ~= id
local is_forced = known == 'other' or known == 'empty'
if is_new and (is_forced or string.sub(mark, 1, #id) ~= id) and
	(not young_s or (info_number('server', 'uptime_in_seconds') or 0) < young_s) then
	local is_empty = keys == 0 or known == 'empty' or string.sub(mark, -6) == ' empty' or
		(not is_forced and has_loaded_nothing())
	mark = string.format('%s %d%s', id, now_ms(), is_empty and ' empty' or '')
	write_even_if_full()
	redis.call('HSET', REDIS_HEAL_KEY, 'restart', mark)
end
local has_all = is_new and keys > 0 and info_number('persistence', 'aof_enabled') == 1
local leads = mark ~= '' and renew_lease('', worker) or 0
local reply = {id, has_all and 1 or 0, keys, now_ms(), mark, leads}
for i = 4, #ARGV, 3 do
	local notes = REDIS_NOTES_PREFIX .. ARGV[i]
	if is_new then
		drop_notes_before(notes, tonumber(ARGV[i + 2]))
	end
	if is_new and redis.call('EXISTS', notes) == 0 then
		redis.call('HDEL', REDIS_HEAL_KEY, 'lease/' .. ARGV[i])
	end
	local count = redis.call('HLEN', notes)
	local lists = count > 0 and count <= HEAL_LISTED_MAX and ARGV[i + 1] == '2'
	reply[#reply + 1] = count
	reply[#reply + 1] = count > 0 and ARGV[i + 1] ~= '0' and renew_lease(ARGV[i], worker) or 0
	reply[#reply + 1] = lists and noted_keys(notes, mark) or {}
end
return reply
