--include parts/piece.lua
--include parts/digits.lua

-- The cursor is an offset in bytes.
local function read_string(piece, name, cursor, length)
	local offset = tonumber(cursor) or 0
	local last = offset + piece.max_bytes - 1
	local bytes = length > 0 and redis.call('GETRANGE', name, offset, last) or ''
	if #bytes == length then
		put(piece, { 'SET', bytes })
		return nil
	end
	if offset == 0 then
		-- Set the last byte, so that the target allocates the string only once.
		put(piece, { 'SETRANGE', digits(length - 1), 'x' })
	end
	put(piece, { 'SETRANGE', digits(offset), bytes })
	if offset + #bytes < length then
		return digits(offset + #bytes)
	end
end
