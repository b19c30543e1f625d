-- A piece is an array of texts. It begins with a head of seven:
--
--   1  its cursor
--   2  the next cursor, or 'end'
--   3  the type; 'timed' for a hash or set whose elements have lifetimes; 'same' if the source
--      is the target; 'dump of ...' if the piece is one dump: see dump_piece.lua
--   4  the length of the whole value
--   5  milliseconds to live
--   6  `given` of struct redis_dump
--   7  the places of the texts that continue the text before them, counted from behind the head
--
-- Then come commands, each as the number of its words and the words, without the key. A server that
-- does not know a command that begins with '?' leaves it out. The command '!' says why the source
-- cannot give the value. The command '=' offers a dump of the whole value: if the target reads it,
-- the copy is complete.
--
-- One program reads a piece and writes it, so this form may change. The cursors may not: a program
-- of another release may go on with the copy.

local function new_piece(max_bytes)
	return {
		texts = {},
		joins = {},
		bytes = 0,
		max_bytes = max_bytes,
		stride = 1, -- how many elements to read at a time: see adapt_stride()
		kind = nil, -- for the head, in place of the key's type
		needs_dump = nil, -- a reader has met this feature, which its commands do not carry
		prefers_dump = false, -- the commands carry the data, but not statistics or an order
	}
end

-- Adds one command. A long word is cut into several texts, as the target may refuse long arguments
-- (proto-max-bulk-len).
local function put(piece, words)
	local texts = piece.texts
	local bytes = piece.bytes
	texts[#texts + 1] = tostring(#words)
	for _, word in ipairs(words) do
		bytes = bytes + #word
		texts[#texts + 1] = #word > 1e6 and word:sub(1, 1e6) or word
		for i = 1e6 + 1, #word, 1e6 do
			texts[#texts + 1] = word:sub(i, i + 1e6 - 1)
			table.insert(piece.joins, #texts)
		end
	end
	piece.bytes = bytes
end

-- Adds one command for each 256 of `items`.
local function put_items(piece, verb, items)
	for i = 1, #items, 256 do
		put(piece, { verb, unpack(items, i, math.min(i + 255, #items)) })
	end
end

local function is_filled(piece)
	return piece.bytes >= piece.max_bytes or #piece.texts >= 4096
end

-- Nobody knows how large elements are before they are read. So the stride begins at 1, and grows
-- while the elements are small. `bytes_before` is the size of the piece before the last read.
local function adapt_stride(piece, bytes_before)
	local fitting = math.floor(piece.max_bytes * piece.stride / (piece.bytes - bytes_before + 1))
	piece.stride = math.max(1, math.min(piece.stride * 4, 64, fitting))
end
