--include parts/date_in.lua
--include parts/restore_with_flag.lua

-- RESTORE with a lifetime in milliseconds, as text; '0' is for ever. Returns RESTORE's reply, also
-- an error. The clock plus a very long lifetime could overflow, so that one goes as a date.
local function put_dump(key, lifetime, dump)
	if tonumber(lifetime) < 2 ^ 62 then
		return restore_with_flag(redis.pcall, key, lifetime, dump, 'REPLACE')
	end
	return restore_with_flag(redis.pcall, key, date_in(lifetime), dump, 'REPLACE', 'ABSTTL')
end
