-- Returns the number of keys that have a second value. Then come up to three of them, each behind
-- the name of its second value. It forgets the keys whose second value is gone.
local conflicts = KEYS[1]

local reply = { 0 }
local found = redis.call('HSCAN', conflicts, 0, 'COUNT', 200)[2]
for i = 1, #found, 2 do
	local name, key = found[i], found[i + 1]
	if redis.call('EXISTS', name) == 0 then
		redis.call('HDEL', conflicts, name)
	elseif #reply < 7 then
		table.insert(reply, name)
		table.insert(reply, key:sub(1, 1000))
	end
end
reply[1] = tostring(redis.call('HLEN', conflicts))
return reply
