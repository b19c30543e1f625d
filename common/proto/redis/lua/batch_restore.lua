-- At the target. import_restore.lua for many keys: see redis_batch.h.
-- Each key has three arguments: its name, its facts, and its dump. The facts are 'g' if it is
-- `given`, and then the milliseconds to live if it has a lifetime, and then '@' and its `read_ms`.
-- Or they are 'p': the value is a plain string without a lifetime, and no dump.
local epoch_key = KEYS[2]
local keys = {}
for i = 4, #ARGV, 3 do
	keys[(i - 1) / 3] = ARGV[i]
end
local function facts_and_dump(n)
	return ARGV[3 * n + 2], ARGV[3 * n + 3]
end

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/wrong_records.lua
--include parts/restore.lua
--include parts/each.lua
--include parts/records.lua
--include parts/report_absence.lua

local move, refusal = begin_move(KEYS, ARGV)
refusal = refusal or wrong_records(move)
if refusal then
	return refusal
end

-- A full server refuses only a script's first write, and would take all keys behind one that it has
-- room for. So ask first, by a SET that changes nothing.
local probe = redis.pcall('SET', epoch_key, move.mark, 'NX')
if is_oom(probe) then
	move.oom = probe
end

-- The short way: forward, to a server with room that has neither the key nor a record of it.
local all_new = not move.forward_id and not move.oom and redis.pcall('EXISTS', unpack(keys)) == 0
local records = all_new and read_records(move.records, keys)
local new_records = {}
local count = 0
local soon_ms = tonumber(date_in(5000))

-- Writes all plain strings that go the short way with one command. Returns true if it has.
local function put_plain_strings()
	local words = {}
	local length = 0
	for n = 1, #keys do
		local facts, value = facts_and_dump(n)
		if facts == 'p' and not records[n] then
			words[length + 1] = keys[n]
			words[length + 2] = value
			length = length + 2
		end
	end
	return length > 0 and not redis.pcall('MSET', unpack(words)).err
end
local has_plain_strings = records and put_plain_strings()

local function note_record(key)
	new_records[count + 1] = key
	new_records[count + 2] = '1'
	count = count + 2
end

local results = each(1, #keys, 1, function(n)
	local key = keys[n]
	local facts, value = facts_and_dump(n)
	local given, left_ms = '', ''
	move.is_plain = facts == 'p'
	if move.is_plain and has_plain_strings and not records[n] then
		note_record(key)
		return 1
	end
	if facts ~= '' and not move.is_plain then
		local read_ms
		given, left_ms, read_ms = facts:match('^(g?)(%d*)@?(%d*)$')
		move.read_ms = tonumber(read_ms)
	end
	if records and not records[n] and value ~= '' and not move.is_plain then
		local date = left_ms == '' and '0' or date_in(left_ms, move.read_ms)
		if not redis.pcall('RESTORE', key, date, value, 'ABSTTL', 'REPLACE').err then
			note_record(key)
			if left_ms ~= '' and tonumber(date) < soon_ms then
				report_absence(move, key) -- the date may be over
			end
			return 1
		end
	end
	move.uses_room = false
	return restore(move, key, left_ms == '' and -1 or left_ms, given == 'g', value)
end)
if count > 0 then
	redis.call('HSET', move.records, unpack(new_records))
end
return results
