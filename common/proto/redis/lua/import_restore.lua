-- At the target. Puts one key there, and answers as restore() does. The other arguments are the
-- fields of struct redis_dump. With `dropped` the answer is 1 if this call gave the value up.
local key = KEYS[1]
local left_ms = ARGV[3]
local given = ARGV[4] == '1'
local dropped = ARGV[5] == '1'
local absent = ARGV[5] == '2' or ARGV[5] == '3'
local unknown = ARGV[5] == '3' -- only a kept copy of such a key needs a record
local value = ARGV[6]

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/wrong_records.lua
--include parts/date_in.lua
--include parts/bound_records.lua

local move, refusal = begin_move(KEYS, ARGV)
refusal = refusal or (value ~= '' or move.store) and wrong_records(move)
if refusal then
	return refusal
end

-- The short way: forward, to a server that has neither the key, nor its record, nor half copies.
-- As in import_dump.lua, it comes before the other parts.
local function put_the_short_way()
	if redis.call('EXISTS', key, REDIS_PARTS_PREFIX .. move.id) > 0 then
		return false
	end
	local now_ms = left_ms ~= '-1' and clock_ms()
	local date = now_ms and date_in(left_ms, move.read_ms, now_ms) or '0'
	local may_be_over = now_ms and tonumber(date) < now_ms + 5000
	return not may_be_over
		and value:byte() ~= REDIS_BLESSED_BYTE
		and redis.call('HEXISTS', move.records, key) == 0
		and not redis.pcall('RESTORE', key, date, value, 'ABSTTL', 'REPLACE').err
end
if value ~= '' and not move.forward_id and put_the_short_way() then
	redis.call('HSET', move.records, key, '1')
	bound_records(move, 1, key)
	return 1
end

--include parts/restore.lua
--include parts/room_for_record.lua
--include parts/report_deletion.lua

local function has_kept_copy()
	for _, mark in ipairs(redis.call('SMEMBERS', REDIS_KEPT_PREFIX .. move.forward_id)) do
		if exists(kept_name(mark, key)) then
			return true
		end
	end
end

if unknown and not (move.forward_id and has_kept_copy()) then
	return 0
end
local drops = dropped and redis.call('HEXISTS', move.records, key) == 0
if drops then
	-- This is the client's DEL. As the first write it also lets a full server take the record.
	redis.call('UNLINK', key)
end
if absent and not move.store then
	make_room_for_record(move, key)
end
local reply = restore(move, key, left_ms, given, value)
if absent and not failed(reply) then
	redis.pcall('HSET', move.records, key, move.mark) -- releases the key
end
if drops and not failed(reply) then
	report_deletion(key)
end
bound_records(move, 1, key)
return drops and 1 or reply
