--include parts/settle.lua

-- Runs the commands of a piece on the key `part`. They begin at texts[first], and `joins` is the
-- last text of the piece's head (parts/piece.lua). Returns nil, or what this server cannot do.
local function run_piece(part, texts, first, joins)
	local continues = {}
	for place in joins:gmatch('%d+') do
		continues[first - 1 + place] = true
	end

	local at = first
	local function next_word()
		local from = at
		repeat
			at = at + 1
		until not continues[at]
		return at == from + 1 and texts[from] or table.concat(texts, '', from, at - 1)
	end

	while texts[at] do
		local words = {}
		for i = 1, tonumber(next_word()) do
			words[i] = next_word()
		end
		local optional, verb = words[1]:match('^([?]?)(.*)')
		if verb == 'HPEXPIREAT' then
			words[2] = date_in(words[2])
		end
		if #words > 7900 then -- unpack() takes no more
			return 'copy a stream entry of so many fields'
		end
		words[1] = verb
		table.insert(words, verb == 'XGROUP' and 3 or 2, part)
		local reply = redis.pcall(unpack(words))
		if failed(reply) and optional == '' then
			return verb .. ': ' .. reply.err
		end
	end
end
