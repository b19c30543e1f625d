-- At the target. Writes the mark into the records of keys, and returns their number. Only a record
-- that exists is changed: a target that was restarted may have lost the key.
local epoch_key = KEYS[2]
local records = KEYS[3]
local mark = ARGV[1]
local keys = { unpack(ARGV, 4) }

--include parts/wrong_mark.lua
--include parts/records.lua
--include parts/write_even_if_full.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
local fields = {}
local count = 0
for i, record in ipairs(read_records(records, keys) or {}) do
	if record then
		fields[count + 1] = keys[i]
		fields[count + 2] = mark
		count = count + 2
	end
end
if count > 0 then
	write_even_if_full()
	redis.call('HSET', records, unpack(fields))
end
return count / 2
