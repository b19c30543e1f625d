-- Looks for a key that cannot be moved. Returns the next cursor; a key or ''; and what is wrong
-- with that key: its type, 'forbidden', or ''.
local cursor = ARGV[1]
local bad_types = ARGV[2] -- with a blank before and behind each

--include parts/is_ours.lua

local scan = redis.call('SCAN', cursor, 'COUNT', 200)
local sample = ''
for _, key in ipairs(scan[2]) do
	if not is_ours(key) then
		local kind = redis.pcall('TYPE', key).ok
		if not kind then
			return { '0', key, 'forbidden' }
		end
		if bad_types:find(' ' .. kind .. ' ', 1, true) then
			return { '0', key, kind }
		end
		if #key < 1000 then
			sample = key
		end
	end
end
return { scan[1], sample, '' }
