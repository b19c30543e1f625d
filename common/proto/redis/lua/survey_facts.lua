-- Returns four texts: the time in seconds and microseconds, about the number of keys without our
-- own, and the label or ''. That number is 0 only if there is no such key.
local label_key = KEYS[1]

--include parts/is_ours.lua

local now = redis.call('TIME')
local all = redis.call('DBSIZE')
local ours = 0
if all <= 10000 then
	local cursor, seen = '0', 0
	repeat
		local scan = redis.call('SCAN', cursor, 'COUNT', 200)
		cursor = scan[1]
		seen = seen + #scan[2]
		for _, key in ipairs(scan[2]) do
			if is_ours(key) then
				ours = ours + 1
			end
		end
	until cursor == '0' or seen > ours
end
return { now[1], now[2], tostring(math.max(all - ours, 0)), redis.call('GET', label_key) or '' }
