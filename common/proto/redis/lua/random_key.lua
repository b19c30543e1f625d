-- RANDOMKEY without our own keys. A server has few of them, so this finds another key if there is
-- any.

--include parts/is_ours.lua

for _ = 1, 200 do
	local key = redis.call('RANDOMKEY')
	if not key or not is_ours(key) then
		return key
	end
end
return false
