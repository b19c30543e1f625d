-- Deletes kept copies. A copy whose key belongs here, and is lost, takes its place. Returns the
-- number of these.
local epoch_key = KEYS[1]
local records = KEYS[2] -- hash of the keys that have come back
local first_copy = 3 -- its place in KEYS
local mark = ARGV[1]
-- Then ARGV has for each copy '0'; or '1' and the name of its key, if that belongs here.

--wrap parts/quietly.lua
--include parts/wrong_mark.lua
--include parts/exists.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
local put_back = 0
for i = first_copy, #KEYS do
	local copy = KEYS[i]
	local belongs_here = ARGV[i - 1] ~= '0'
	local key = ARGV[i - 1]:sub(2)
	local lost = belongs_here and redis.call('HEXISTS', records, key) == 0 and not exists(key)
	if lost and exists(copy) then
		redis.call('RENAME', copy, key)
		put_back = put_back + 1
	else
		redis.call('UNLINK', copy)
	end
end
return put_back
