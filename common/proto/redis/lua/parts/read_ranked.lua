--include parts/piece.lua
--include parts/digits.lua

-- Returns the first of `items` that the piece has room for. An element has `width` items.
local function those_that_fit(piece, items, width)
	local bytes = piece.bytes
	for i = 1, #items, width do
		if bytes > 0 and bytes + #items[i] > piece.max_bytes then
			return { unpack(items, 1, i - 1) }
		end
		bytes = bytes + #items[i]
	end
	return items
end

-- Lists and sorted sets. The cursor is a rank.
local function read_ranked(piece, name, cursor, length, kind)
	local rank = tonumber(cursor) or 0
	local width = kind == 'list' and 1 or 2
	while rank < length do
		local bytes_before = piece.bytes
		local last = rank + piece.stride - 1
		local items
		if kind == 'list' then
			items = redis.call('LRANGE', name, rank, last)
		else
			items = redis.call('ZRANGE', name, rank, last, 'WITHSCORES')
		end
		items = those_that_fit(piece, items, width)
		if #items == 0 or is_filled(piece) then
			return digits(rank)
		end
		if kind == 'zset' then
			for i = 1, #items, 2 do
				items[i], items[i + 1] = items[i + 1], items[i] -- ZADD takes the score first
			end
		end
		put_items(piece, kind == 'list' and 'RPUSH' or 'ZADD', items)
		rank = rank + #items / width
		adapt_stride(piece, bytes_before)
	end
end
