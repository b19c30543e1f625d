-- Look at keys. ARGV: the number of racks, the racks, the keys. Returns {run id, mark, states,
-- notes}. Large keys leave fewer states than keys. Each note is: key, rack (both from 0), value.
--include parts/heal_state.lua
--include parts/heal_run_id.lua
local racks = tonumber(ARGV[1])
local first = racks + 2
local states, notes, bytes = {}, {}, 0
for i = first, #ARGV do
	local state, dump = state_of(ARGV[i])
	states[#states + 1] = state
	bytes = bytes + #dump
	if bytes > HEAL_DUMP_BYTES then
		break
	end
end
for rack = 0, racks - 1 do
	local name = REDIS_NOTES_PREFIX .. ARGV[rack + 2]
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
