-- Flushes a range of databases, except one. Returns how many of them had keys.
local first = tonumber(ARGV[1])
local last = tonumber(ARGV[2])
local kept = tonumber(ARGV[3])

local count = 0
for database = first, last do
	redis.call('SELECT', database)
	if database ~= kept and redis.call('DBSIZE') > 0 then
		redis.call('FLUSHDB', 'ASYNC')
		count = count + 1
	end
end
return count
