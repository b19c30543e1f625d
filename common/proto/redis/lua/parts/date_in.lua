--include parts/digits.lua

local function clock_ms()
	local now = redis.call('TIME')
	return now[1] * 1000 + math.floor(now[2] / 1000)
end

-- The time of this server's clock in `ms` milliseconds, as text. They count from `since_ms`, if
-- that is given and is over. `now_ms` is clock_ms(), or nil.
--
-- RESTORE makes no key for a date that has come, so the source must report that expiry. A server
-- keeps a key through the last millisecond, and the milliseconds of two servers begin at different
-- moments. So a key in its last second gets 2 ms more: by then it has expired at the source.
--
-- Lua's numbers are doubles: near 2^63 they are 1,024 apart. A date within some such steps of the
-- latest that a server takes, or beyond it, becomes exactly that date.
local function date_in(ms, since_ms, now_ms)
	now_ms = now_ms or clock_ms()
	local date = (since_ms and since_ms < now_ms and since_ms or now_ms) + ms
	if date - now_ms < 1000 then
		date = date + 2
	end
	return date < 2 ^ 63 - 4096 and digits(date) or '9223372036854775807'
end
