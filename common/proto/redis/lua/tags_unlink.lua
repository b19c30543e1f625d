-- At the source. Takes away the keys that tags_restore.lua has returned, and returns them again.
local keys = { unpack(ARGV, 5) }

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/unlink.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
for _, key in ipairs(keys) do
	unlink(move, key)
end
return keys
