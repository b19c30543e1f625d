--include parts/heal_now.lua

-- The racks for which some worker has a write that is open for `ms` or longer.
local function awaited_racks(ms)
	local racks, fields, now = {}, redis.call('HGETALL', REDIS_OPEN_KEY), now_ms()
	for i = 1, #fields, 2 do
		local since, ends = string.match(fields[i + 1], '^(%d+) (%d+)$')
		if ends and tonumber(ends) > now and now - tonumber(since) >= ms then
			racks[string.match(fields[i], ' (.*)')] = true
		end
	end
	return racks
end
