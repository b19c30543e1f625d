-- At the source. import_unlink.lua for many keys: see redis_batch.h.
local keys = { unpack(ARGV, 4) }

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/exists.lua
--include parts/unlink.lua
--include parts/each.lua
--include parts/records.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end

-- The short way: a store has all keys, unlink() has noted this mark for an earlier key, and no
-- copies are kept under other marks.
local all_here = move.store and redis.pcall('EXISTS', unpack(keys)) == #keys
local records = all_here and (not exists(move.records) and {} or read_records(move.records, keys))
local prefix = kept_name(move.mark, '')
local renamed = 0

local results = each(1, #keys, 1, function(i)
	local key = keys[i]
	local marks = move.mark_noted and move.known_marks
	local only_this_mark = marks and #marks <= 1 and (marks[1] or move.mark) == move.mark
	if records and not records[i] and only_this_mark then
		if not redis.pcall('RENAME', key, prefix .. key).err then
			renamed = renamed + 1
			return 1
		end
	end
	return unlink(move, key)
end)
if renamed > 0 then
	redis.call('INCRBY', move.room, renamed)
end
return results
