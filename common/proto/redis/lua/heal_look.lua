-- Look at keys. ARGV: 'large' or '', the number of racks, the racks, the keys. Returns {run id,
-- mark, states, notes}. Many bytes leave fewer states than keys. Each note is: key, rack (both from
-- 0), value. Without 'large', a large key is not read: its digest is all 'L'.
--include parts/heal_state.lua
--include parts/heal_run_id.lua
local racks = tonumber(ARGV[2])
local first = racks + 3

local function look(key)
	local size = ARGV[1] == '' and redis.pcall('MEMORY', 'USAGE', key)
	if type(size) == 'number' and size > HEAL_LARGE_BYTES then
		return string.format('%s %.0f', string.rep('L', 40), size), ''
	end
	return state_of(key)
end

local states, notes, bytes = {}, {}, 0
for i = first, #ARGV do
	local state, dump = look(ARGV[i])
	states[#states + 1] = state
	bytes = bytes + #dump
	if bytes > HEAL_DUMP_BYTES then
		break
	end
end
for rack = 0, racks - 1 do
	local name = REDIS_NOTES_PREFIX .. ARGV[rack + 3]
	for key = 0, redis.call('EXISTS', name) == 1 and #states - 1 or -1 do
		local note = redis.call('HGET', name, ARGV[first + key])
		if note then
			notes[#notes + 1] = key
			notes[#notes + 1] = rack
			notes[#notes + 1] = note
		end
	end
end
return {run_id(), redis.call('HGET', REDIS_HEAL_KEY, 'restart') or '', states, notes}
