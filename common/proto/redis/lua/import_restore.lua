-- At the target. Puts one key there, and answers as restore() does. The other arguments are the
-- fields of struct redis_dump. With `dropped` the answer is 1 if this call gave the value up.
local key = KEYS[1]
local left_ms = ARGV[3]
local given = ARGV[4] == '1'
local dropped = ARGV[5] == '1'
local absent = ARGV[5] == '2'
local value = ARGV[6]

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/wrong_records.lua
--include parts/restore.lua
--include parts/room_for_record.lua
--include parts/report_deletion.lua
--include parts/bound_records.lua

local move, refusal = begin_move(KEYS, ARGV)
refusal = refusal or value ~= '' and wrong_records(move)
if refusal then
	return refusal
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
