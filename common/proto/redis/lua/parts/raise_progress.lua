--include parts/digits.lua

-- Raises a primary's progress counter. One that is missing or out of range begins again at `start`.
local function raise_progress(counter, start)
	local count = tonumber(redis.pcall('GET', counter))
	if not count or count < PROGRESS_MIN or count >= 2 ^ 53 then
		count = tonumber(start)
	end
	-- Release 0.6.0 has left this key. Its deletion is a write, and so is counted too.
	if redis.pcall('UNLINK', REDIS_POSITIONS_KEY) == 1 then
		count = count + 1
	end
	redis.call('SET', counter, digits(count + 1))
end
