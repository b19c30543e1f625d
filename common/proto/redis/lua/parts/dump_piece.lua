--include parts/piece.lua

-- Returns the whole value as a dump; or nil, and why not.
local function whole_dump(name, max_bytes)
	local size = redis.pcall('MEMORY', 'USAGE', name)
	if type(size) == 'number' and size > max_bytes then
		return nil, 'too large'
	end
	local value = redis.pcall('DUMP', name)
	if type(value) ~= 'string' then
		return nil, 'the old server refuses DUMP'
	end
	return value
end

-- Returns a piece that has the whole value as a dump, for a `feature` that no commands carry. If
-- the target does not read the dump, the key stays where it is.
local function dump_piece(name, feature, max_bytes)
	local piece = new_piece(0)
	local value, problem = whole_dump(name, max_bytes)
	piece.kind = 'dump of its ' .. feature
	if value then
		put(piece, { 'RESTORE', '0', value, 'REPLACE' })
	else
		put(piece, { '!', 'dump its ' .. feature .. ': ' .. problem })
	end
	return piece
end

-- Adds the command '=', unless the source would need more than about half a second for it.
local function offer_dump(piece, name)
	local value = whole_dump(name, 32 * 2 ^ 20)
	if value then
		put(piece, { '=', value })
	end
end
