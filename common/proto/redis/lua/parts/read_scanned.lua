--include parts/piece.lua
--include parts/digits.lua
--include parts/element_ttls.lua

-- Adds the lifetimes of the elements in `items`, a page of a scan. `ttls` is a row of element_ttls.
-- Sets piece.kind if there is one. Returns false if the server does not know the command. A server
-- that knows it but does not allow it fails the script: lifetimes are never dropped in silence.
local function put_lifetimes(piece, name, items, ttls)
	for first = 1, #items, 512 do
		local elements = {}
		for i = first, math.min(first + 511, #items), ttls.step do
			elements[#elements + 1] = items[i]
		end
		local reply = redis.pcall(ttls.read, name, ttls.word, #elements, unpack(elements))
		if reply.err and reply.err:find('nknown') then
			return false
		end
		if reply.err then
			error(ttls.read .. ': ' .. reply.err)
		end
		for i, left_ms in ipairs(reply) do
			if left_ms ~= -1 then
				piece.kind = 'timed'
				-- The target turns the milliseconds into a date of its own clock.
				put(piece, { ttls.write, digits(math.max(left_ms, 0)), ttls.word, '1', elements[i] })
			end
		end
	end
	return true
end

-- Sets and hashes. The cursor is that of the scan, behind an 'L' once an element had a lifetime.
local function read_scanned(piece, name, cursor, _, kind)
	local position = cursor:match('%d+') or '0'
	local command = kind == 'set' and 'SSCAN' or 'HSCAN'
	local may_have_lifetimes = true
	piece.kind = cursor:sub(1, 1) == 'L' and 'timed' or nil
	for _ = 1, 256 do
		local bytes_before = piece.bytes
		local scan = redis.call(command, name, position, 'COUNT', piece.stride)
		position = scan[1]
		put_items(piece, kind == 'set' and 'SADD' or 'HSET', scan[2])
		if may_have_lifetimes then
			may_have_lifetimes = put_lifetimes(piece, name, scan[2], element_ttls[kind])
		end
		if position == '0' then
			return nil
		end
		if is_filled(piece) then
			break
		end
		adapt_stride(piece, bytes_before)
	end
	return (piece.kind and 'L' or '') .. position
end
