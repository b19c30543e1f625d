-- At a target. Takes entries out of the list of keys by tag. Returns 1.
local list = KEYS[1]
local entries = { unpack(ARGV, 3) }

--include parts/set_packed.lua

if redis.call('ZREM', list, unpack(entries)) < #entries and read_leaf(list, '[p') then
	for _, entry in ipairs(entries) do
		local group, key = split_entry(entry)
		set_packed(list, group, key, false)
	end
end
return 1
