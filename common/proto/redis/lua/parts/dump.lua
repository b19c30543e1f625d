--include parts/lengths.lua

-- At the source. Returns the dump of `name` and its size in bytes. Returns nil if the key has to go
-- in pieces: it is large, or the server does not allow DUMP or MEMORY.
local function dump(name, kind, max_bytes)
	local size = length_command[kind] and redis.call(length_command[kind], name) or 0
	if kind ~= 'string' then
		-- MEMORY USAGE looks at this many elements in about a millisecond.
		size = size <= 8192 and redis.pcall('MEMORY', 'USAGE', name, 'SAMPLES', 0)
	end
	local value = type(size) == 'number' and size <= max_bytes and redis.pcall('DUMP', name)
	-- No server can be set to refuse an argument of this length.
	if type(value) == 'string' and #value <= 1000000 then
		return value, size
	end
end
