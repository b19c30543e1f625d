-- Returns the key if the user may not use it, else nil.
local key = ARGV[1]

if redis.pcall('TYPE', key).err then
	return key
end
