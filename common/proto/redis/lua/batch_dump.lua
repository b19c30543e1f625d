-- At the source. import_dump.lua for many keys: see redis_batch.h.
local max_bytes = tonumber(ARGV[3])
local usage_letter = ARGV[4] -- or ''
local keys = { unpack(ARGV, 5) }

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/find.lua
--include parts/absence.lua
--include parts/dump.lua
--include parts/each.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
-- A short string goes as it is: DUMP and RESTORE cost more than they save. But only RESTORE can set
-- a key's idle time or frequency.
local plain_max_bytes = math.min(max_bytes, 512)
local plain_end = tostring(plain_max_bytes)
local usage_word = ({ i = 'IDLETIME', f = 'FREQ' })[usage_letter]

-- Returns the answer for a short string and its length, else nil.
local function read_plain(name)
	local text = redis.pcall('GETRANGE', name, '0', plain_end)
	if #text == 0 or #text > plain_max_bytes or is_blessed(name) then -- an error has the length 0
		return nil
	end
	local left_ms = redis.call('PTTL', name)
	return left_ms == -1 and text or { text, left_ms, 0, 'p' }, #text
end

-- After a short string the next key is most likely one, too. Then its type need not be asked for.
local expects_plain = false

return each(1, #keys, 1, function(i)
	if expects_plain then
		local answer, size = read_plain(keys[i])
		if answer then
			return answer, size
		end
		expects_plain = false
	end
	local name, kind, given = find(move, keys[i])
	if kind == 'none' then
		local word = absence(move, given)
		return word and { ok = word }
	end
	if kind == 'string' and given == 0 and not usage_word then
		local answer, size = read_plain(name)
		if answer then
			expects_plain = not move.forward_id
			return answer, size
		end
	end
	-- This comes before the dump, which counts as a use of the key.
	local usage = usage_word and redis.pcall('OBJECT', usage_word, name)
	local left_ms = redis.call('PTTL', name)
	local value, size = dump(name, kind, max_bytes)
	if not value then
		return { err = 'BIGKEY goes in pieces' }, 32768
	end
	if type(usage) == 'number' then
		return { value, left_ms, given, usage_letter .. usage }, size
	end
	if left_ms == -1 and given == 0 then
		return { value }, size
	end
	return { value, left_ms, given }, size
end)
