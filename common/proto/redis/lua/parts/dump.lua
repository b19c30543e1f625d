--include parts/dump_with_flag.lua
--include parts/lengths.lua

-- What an element takes in memory besides its text. A dump leaves that out.
local element_bytes = { zset = 100, hash = 50, set = 50 }

-- At the source. Returns the dump of `name` and its size in bytes. Returns nil if the key has to go
-- in pieces: it is large, or the server does not allow DUMP or MEMORY. Pieces cost the servers up
-- to ten times as much CPU, so a key with many small elements is dumped whole.
local function dump(name, kind, max_bytes)
	local length = length_command[kind] and redis.call(length_command[kind], name) or 0
	local size = length
	if kind ~= 'string' then
		size = length <= max_bytes / 16 and redis.pcall('MEMORY', 'USAGE', name, 'SAMPLES', 0)
	end
	local most = max_bytes + length * (element_bytes[kind] or 0)
	local value = type(size) == 'number' and size <= most and dump_with_flag(redis.pcall, name)
	-- No server can be set to refuse an argument of this length.
	if type(value) == 'string' and #value <= 1000000 then
		return value, size
	end
end
