--include parts/digits.lua

-- The time of this server's clock in `ms` milliseconds, as text.
--
-- Lua's numbers are doubles: near 2^63 they are 1,024 apart. A date within some such steps of the
-- latest that a server takes, or beyond it, becomes exactly that date.
local function date_in(ms)
	local now = redis.call('TIME')
	local date = now[1] * 1000 + math.floor(now[2] / 1000) + ms
	return date < 2 ^ 63 - 4096 and digits(date) or '9223372036854775807'
end
