-- RANDOMKEY without our own keys. If they hide the keys of clients, SCAN finds one.

--include parts/is_ours.lua

for _ = 1, 200 do
	local key = redis.call('RANDOMKEY')
	if not key or not is_ours(key) then
		return key
	end
end

local cursor = '0'
repeat
	local page = redis.call('SCAN', cursor, 'COUNT', 1000)
	for _, key in ipairs(page[2]) do
		if not is_ours(key) then
			return key
		end
	end
	cursor = page[1]
until cursor == '0'
return false
