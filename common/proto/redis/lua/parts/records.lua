-- Returns the record of each of `keys`, or nil if the server does not allow HMGET.
--
-- A command costs a script as much as the work that it does. So the scripts for batches ask once
-- for all keys, take a short way with ordinary keys, and leave the others to the functions for one
-- key.
local function read_records(records, keys)
	local reply = redis.pcall('HMGET', records, unpack(keys))
	if not reply.err then
		return reply
	end
end
