--include parts/piece.lua
--include parts/digits.lua

-- Adds the lifetimes of the fields among `items`, which are fields and values in turn. Sets
-- piece.kind if there is one. Returns false if the server does not know HPTTL. A server that knows
-- it but does not allow it fails the script: lifetimes are never dropped in silence.
local function put_lifetimes(piece, name, items)
	for first = 1, #items, 512 do
		local fields = {}
		for i = first, math.min(first + 511, #items), 2 do
			fields[#fields + 1] = items[i]
		end
		local reply = redis.pcall('HPTTL', name, 'FIELDS', #fields, unpack(fields))
		if reply.err and reply.err:find('nknown') then
			return false
		end
		if reply.err then
			error('HPTTL: ' .. reply.err)
		end
		for i, left_ms in ipairs(reply) do
			if left_ms ~= -1 then
				piece.kind = 'timed'
				-- The target turns the milliseconds into a date of its own clock.
				put(piece, { 'HPEXPIREAT', digits(math.max(left_ms, 0)), 'FIELDS', '1', fields[i] })
			end
		end
	end
	return true
end

-- Sets and hashes. The cursor is that of the scan, behind an 'L' once a field had a lifetime.
local function read_scanned(piece, name, cursor, _, kind)
	local position = cursor:match('%d+') or '0'
	local command = kind == 'set' and 'SSCAN' or 'HSCAN'
	local may_have_lifetimes = kind == 'hash'
	piece.kind = cursor:sub(1, 1) == 'L' and 'timed' or nil
	for _ = 1, 256 do
		local bytes_before = piece.bytes
		local scan = redis.call(command, name, position, 'COUNT', piece.stride)
		position = scan[1]
		put_items(piece, kind == 'set' and 'SADD' or 'HSET', scan[2])
		if may_have_lifetimes then
			may_have_lifetimes = put_lifetimes(piece, name, scan[2])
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
