-- Make keys what they are at their source. ARGV: the run id that this store must have, or ''; and
-- '1' to leave the keys alone while some write waits for their source, or ''. Then for each key:
-- its name, the state that it must have or '*', the source's rack or '', a dump or '' to delete it,
-- and its lifetime. Returns for each key 1, 0 if it was left alone, or an error text.
--include parts/heal_kinds.lua
--include parts/heal_hint_of.lua
--include parts/heal_open.lua
--include parts/heal_run_id.lua
--include parts/heal_state.lua
--include parts/put_dump.lua
local run, awaited = run_id(), ARGV[2] ~= '' and awaited_racks(0) or {}

-- Does this store have a write of the key that the source may lack?
local function knows_better(key, source, exists)
	local note = source ~= '' and note_of(source, key)
	local kinds = note and kinds_of(note, run) or ''
	return awaited[source] or string.find(kinds, '[mn]') or
		(string.find(kinds, '[oc]') and (exists or string.find(kinds, 'd')))
end

local reply = {}
for i = 3, #ARGV, 5 do
	local key, state, source, dump, ttl = unpack(ARGV, i, i + 4)
	local exists, result = redis.call('EXISTS', key) == 1, 1
	if (ARGV[1] ~= '' and ARGV[1] ~= run) or knows_better(key, source, exists) or
		(state ~= '*' and (exists ~= (state ~= '') or (exists and state_of(key) ~= state))) then
		result = 0
	elseif dump == '' then
		redis.call('UNLINK', key)
	else
		result = put_dump(key, ttl, dump).err or 1
	end
	reply[#reply + 1] = result
end
return reply
