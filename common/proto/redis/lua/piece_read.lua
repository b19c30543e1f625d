-- At the source. Returns the piece of a key that begins at a cursor (parts/piece.lua has its form),
-- or nil if there is no such key.
local key = KEYS[1]
local cursor = ARGV[3]
local max_bytes = tonumber(ARGV[4])

--wrap parts/quietly.lua
--include parts/is_blessed.lua
--include parts/move.lua
--include parts/find.lua
--include parts/lengths.lua
--include parts/read_string.lua
--include parts/read_ranked.lua
--include parts/read_scanned.lua
--include parts/read_stream.lua
--include parts/dump_piece.lua

-- reader(piece, name, cursor, length, kind) adds commands, and returns the next cursor or nil.
local readers = {
	string = read_string,
	list = read_ranked,
	zset = read_ranked,
	set = read_scanned,
	hash = read_scanned,
	stream = read_stream,
}

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
local name, kind, given = find(move, key)
if kind == 'none' then
	return false
end
local length = length_command[kind] and redis.call(length_command[kind], name) or 0
local piece = new_piece(max_bytes)
local next_cursor
if redis.call('HEXISTS', REDIS_PARTS_PREFIX .. move.id, key) == 1 then
	piece.kind = 'same' -- this server has a cursor for the key: it is the target, under another name
elseif not readers[kind] then
	piece = dump_piece(name, 'type ' .. kind, 1e9) -- a server takes no request of more than 1 GiB
else
	next_cursor = readers[kind](piece, name, cursor, length, kind)
	if piece.needs_dump then
		-- This holds the server up for 3 s at most. After 5 s it would answer BUSY to everybody.
		piece = dump_piece(name, piece.needs_dump, 128 * 2 ^ 20)
		next_cursor = nil
	elseif piece.prefers_dump and cursor == '' then
		offer_dump(piece, name)
	end
end
-- Each piece has the flag, so that the target does not evict the half copy.
if is_blessed(name) then
	put(piece, { 'BLESS', 'SET', 'NO-EVICT' })
end

local reply = {
	cursor,
	next_cursor or 'end',
	piece.kind or kind,
	digits(length),
	digits(redis.call('PTTL', name)),
	digits(given),
	table.concat(piece.joins, ' '),
}
for i, text in ipairs(piece.texts) do
	reply[i + 7] = text
end
return reply
