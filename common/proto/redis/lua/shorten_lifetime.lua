-- As EXPIRE with LT, which servers before 7.0 do not know.
local key = KEYS[1]
local seconds = ARGV[1]

local left_ms = redis.call('PTTL', key)
if left_ms == -1 or left_ms > seconds * 1000 then
	redis.call('EXPIRE', key, seconds)
end
