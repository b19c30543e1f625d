--include parts/settle.lua

-- For a command that begins with '?'. Such an XCFGSET sets only defaults, so it may be forbidden.
local function may_leave_out(verb, problem)
	local text = problem:lower()
	return text:find('unknown') or text:find('syntax') or text:find('wrong number')
		or verb == 'XCFGSET'
end

-- XCLAIM takes an idle time that begins before 1970 for none. That of an entry which was claimed
-- with TIME 0 does so here, if this server's clock is behind the source's.
local function idle_time(idle_ms)
	if #idle_ms < 13 then
		return idle_ms
	end
	return digits(math.min(tonumber(idle_ms), tonumber(date_in(-1000))))
end

-- The date at which a field or member expires. Redis takes none after 2^46-1 or 2^48-1, by its
-- version. A field that had such a date is a little beyond it now, by its time on the way and by
-- the servers' clocks.
local function field_date(left_ms, read_ms)
	local date = date_in(left_ms, read_ms)
	for _, latest in ipairs({ 2 ^ 46 - 1, 2 ^ 48 - 1 }) do
		local beyond_ms = date - latest
		if beyond_ms > 0 and beyond_ms < 3600 * 1000 then
			return digits(latest)
		end
	end
	return date
end

-- Runs the commands of a piece on the key `part`. They begin at texts[first], and `joins` is the
-- last text of the piece's head (parts/piece.lua). Returns nil, or what this server cannot do.
-- The second result is true if a dump has completed the copy. `read_ms`: see begin_move().
local function run_piece(part, texts, first, joins, read_ms)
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

	local is_whole = false
	while texts[at] do
		local words = {}
		for i = 1, tonumber(next_word()) do
			words[i] = next_word()
		end
		local optional, verb = words[1]:match('^([?]?)(.*)')
		if verb == 'HPEXPIREAT' or verb == 'SPEXPIREAT' then
			words[2] = field_date(words[2], read_ms)
		elseif verb == 'XCLAIM' then
			words[7] = idle_time(words[7])
		elseif verb == '!' then
			return words[2]
		end
		if verb == '=' then
			is_whole = not failed(redis.pcall('RESTORE', part, 0, words[2], 'REPLACE'))
		elseif verb ~= 'BLESS' or exists(part) then -- a scan may begin with empty pages
			words[1] = verb
			table.insert(words, (verb == 'XGROUP' or verb == 'BLESS') and 3 or 2, part)
			local reply = redis.pcall(unpack(words))
			if failed(reply) and not (optional == '?' and may_leave_out(verb, reply.err)) then
				return verb .. ': ' .. reply.err
			end
		end
	end
	return nil, is_whole
end
