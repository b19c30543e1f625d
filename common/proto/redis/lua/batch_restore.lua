-- At the target. import_restore.lua for many keys: see redis_batch.h.
-- Each key has three arguments: its name, its facts, and its dump. The facts are, each only if it
-- applies: 'p' if the value is a plain string, and no dump; 'g' if it is `given`; the milliseconds
-- to live; '@' and its `read_ms`; 'i' and its idle time, or 'f' and its frequency.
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
--include parts/bound_records.lua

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
local now_ms = clock_ms()
local usage_words = { i = 'IDLETIME', f = 'FREQ' }

-- Writes all plain strings without a lifetime that go the short way. Returns true if it has.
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

-- Returns true if it has written the key.
local function put_the_short_way(key, left_ms, value)
	local date = left_ms == '' and '0' or date_in(left_ms, move.read_ms, now_ms)
	local may_be_over = left_ms ~= '' and tonumber(date) < now_ms + 5000
	if move.is_plain then
		-- With a date that is over, SET would make a key whose expiry the server reports again.
		return left_ms ~= '' and not may_be_over and not redis.pcall('SET', key, value, 'PXAT', date).err
	end
	if value:byte() == REDIS_BLESSED_BYTE
		or redis.pcall('RESTORE', key, date, value, 'ABSTTL', 'REPLACE', unpack(move.usage)).err then
		return false
	end
	if may_be_over then
		report_absence(move, key)
	end
	return true
end

local facts_pattern = '^(p?)(g?)(%d*)@?(%d*)(%a?)(%d*)$'
local no_usage = {}
local results = each(1, #keys, 1, function(n)
	local key = keys[n]
	local facts, value = facts_and_dump(n)
	if facts == 'p' and has_plain_strings and not records[n] then
		note_record(key)
		return 1
	end
	local plain, given, left_ms, read_ms, letter, usage = facts:match(facts_pattern)
	move.is_plain = plain == 'p'
	move.read_ms = tonumber(read_ms)
	move.usage = letter == '' and no_usage or { usage_words[letter], usage }
	if records and not records[n] and value ~= '' and put_the_short_way(key, left_ms, value) then
		note_record(key)
		return 1
	end
	move.uses_room = false
	return restore(move, key, left_ms == '' and -1 or left_ms, given == 'g', value)
end)
if count > 0 then
	redis.call('HSET', move.records, unpack(new_records))
end
bound_records(move, #keys, keys[1])
return results
