-- Looks at the names of some keys. Returns their number, their bytes, and how many of them have the
-- character that opens a hash tag.
local opener = ARGV[1] -- or ''

--include parts/is_ours.lua

local count, bytes, tagged = 0, 0, 0
for _, key in ipairs(redis.call('SCAN', '0', 'COUNT', 200)[2]) do
	if not is_ours(key) then
		count = count + 1
		bytes = bytes + #key
		if opener ~= '' and key:find(opener, 1, true) then
			tagged = tagged + 1
		end
	end
end
return { count, bytes, tagged }
