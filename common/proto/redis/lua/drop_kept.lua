-- Deletes kept copies. A copy whose key belongs here, and is lost, takes its place. Returns the
-- number of these.
local epoch_key = KEYS[1]
local records = KEYS[2] -- hash of the keys that have come back
local first_copy = 3 -- its place in KEYS
local mark = ARGV[1]
-- The copies whose keys belong here come first, and the rest of ARGV has the names of these keys.

--wrap parts/quietly.lua
--include parts/wrong_mark.lua
--include parts/exists.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
local put_back = 0
for i = 2, #ARGV do
	local key, copy = ARGV[i], KEYS[first_copy + i - 2]
	if redis.call('HEXISTS', records, key) == 0 and not exists(key) and exists(copy) then
		redis.call('RENAME', copy, key)
		put_back = put_back + 1
	end
end
-- SCAN may return more names than unpack() takes.
for i = first_copy, #KEYS, 1000 do
	redis.call('UNLINK', unpack(KEYS, i, math.min(i + 999, #KEYS)))
end
return put_back
