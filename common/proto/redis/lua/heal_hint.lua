-- Store notes, and say for which racks the worker has open writes. Returns 1; or 2 if it has
-- dropped a note; or 0 if the store has another run id than the worker knows.
-- ARGV: the worker, a unique text, that run id or '', and a number of racks. For each of these: its
-- name, and the age of the oldest open write or ''. Then for each note: rack, place, age, kinds
-- and key.
--   place    where the note goes
--   note     to the notes; without room, to the flag
--   report   to the reports; without room, to the flag
--   spare    to the notes; without room it is dropped
--   flag     to the flag
--   older    to a note or report that is older than `age` milliseconds; else nowhere
-- A key that is reported stays so.
--include parts/heal_birth.lua
--include parts/heal_index.lua
--include parts/heal_kinds.lua
--include parts/heal_run_id.lua
--include parts/write_even_if_full.lua
local OPEN_MS, NOTE_BYTES, LEAST_BYTES = 10000, 120, 16384
local worker, unique, run, now = ARGV[1], ARGV[2], run_id(), now_ms()
local first = 5 + 2 * ARGV[4]

local function free_bytes()
	local info = redis.call('INFO', 'memory')
	local all = number_in(info, 'maxmemory') or 0
	-- A container may have far less than its machine. Its data takes a part of it.
	if all == 0 then
		all = math.min(number_in(info, 'total_system_memory') or 2 ^ 30,
			math.max(2 ^ 31, 5 * (number_in(info, 'used_memory') or 0)))
	end
	local free = math.max(all * HEAL_HINTS_PERCENT / 100, LEAST_BYTES)
	for _, field in ipairs(redis.call('HKEYS', REDIS_HEAL_KEY)) do
		local rack = string.match(field, '^lease/(.+)')
		for _, prefix in ipairs(rack and {REDIS_HINTS_PREFIX, REDIS_REPORTS_PREFIX} or {}) do
			local size = redis.pcall('MEMORY', 'USAGE', prefix .. rack)
			free = free - (tonumber(size) or 2 * NOTE_BYTES * redis.call('HLEN', prefix .. rack))
		end
	end
	return free
end

local function add(hash, field, before, new)
	local kinds = before and kinds_of(before, run) or ''
	if kinds == new and string.sub(before, -#unique) == unique then
		return -- this call has noted it already
	end
	if string.find(new, 'w') then
		kinds = string.gsub(kinds, 'd', '')
	end
	kinds = string.gsub(kinds, '[s' .. new .. ']', '') .. new
	redis.call('HSET', hash, field,
		string.format('%.0f:%s-%s-%s', 2 * now, kinds, string.sub(run, 1, 8), unique))
end

if ARGV[3] ~= '' and ARGV[3] ~= run then
	return 0
end
write_even_if_full()
for i = 5, first - 1, 2 do
	local field = worker .. ' ' .. ARGV[i]
	if ARGV[i + 1] == '' then
		redis.call('HDEL', REDIS_OPEN_KEY, field)
	else
		redis.call('HSET', REDIS_OPEN_KEY, field,
			string.format('%.0f %.0f', now - ARGV[i + 1], now + OPEN_MS))
		redis.call('PEXPIRE', REDIS_OPEN_KEY, OPEN_MS)
	end
end
local free, added, result = first <= #ARGV and free_bytes(), {}, 1
for i = first, #ARGV, 5 do
	local rack, place, age, kinds, key = unpack(ARGV, i, i + 4)
	local notes, reports = REDIS_HINTS_PREFIX .. rack, REDIS_REPORTS_PREFIX .. rack
	local note = redis.call('HGET', notes, key)
	local before = note or redis.call('HGET', reports, key)
	free = free - ((before or place == 'older') and 0 or NOTE_BYTES + #key)
	if place == 'older' then
		if before and (tonumber(string.match(before, '^%d+') or '') or 0) < 2 * (now - age) then
			add(note and notes or reports, key, before, kinds)
			added[rack] = added[rack] or 0
		end
	elseif place ~= 'flag' and (before or free >= 0) then
		local is_report = not note and (before or place == 'report')
		add(is_report and reports or notes, key, before, kinds)
		added[rack] = (added[rack] or 0) + (before and 0 or 1)
	elseif place == 'spare' then
		result = 2
	else
		local field = 'flag/' .. rack
		add(REDIS_HEAL_KEY, field, redis.call('HGET', REDIS_HEAL_KEY, field),
			(string.gsub(kinds, '[wds]', '')))
	end
end
for rack, count in pairs(added) do
	index_notes(rack, unique, count)
end
if free then
	note_birth(unique)
end
return result
