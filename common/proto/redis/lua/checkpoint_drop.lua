-- At the source, after the target has saved these keys. Deletes their kept copies, and returns the
-- keys that this server does not have. On the way back it also deletes its records of the way
-- forward: such a record would say that a key which has gone back is deleted.
local keys = { unpack(ARGV, 3) }

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/exists.lua
--include parts/kept_name.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
local gone = keys
if redis.call('EXISTS', unpack(keys)) > 0 then
	gone = {}
	for _, key in ipairs(keys) do
		if not exists(key) then
			gone[#gone + 1] = key
		end
	end
end
if #gone == 0 then
	return gone
end
for _, mark in ipairs(redis.call('SMEMBERS', move.marks)) do
	local copies = {}
	for i, key in ipairs(gone) do
		copies[i] = kept_name(mark, key)
	end
	redis.call('UNLINK', unpack(copies))
end
if move.forward_id then
	redis.call('HDEL', REDIS_MOVED_PREFIX .. move.forward_id, unpack(gone))
end
return gone
