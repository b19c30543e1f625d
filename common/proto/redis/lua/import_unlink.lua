-- At the source. Takes one key away, and answers as unlink() does.
local key = KEYS[1]

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/unlink.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
return unlink(move, key)
