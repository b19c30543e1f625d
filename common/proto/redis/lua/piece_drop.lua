-- At the target. Deletes the half copy of a key. Returns 1.
local key = KEYS[1]

--include parts/move.lua
--include parts/partial_copy.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
drop_half_copy(move.id, key)
return 1
