-- Tries commands. Returns a dump or '', and then for each command its error or ''.
local commands = ARGV -- the words of each have blanks between them; the first is UNLINK

--include parts/replicate_effects.lua

-- Returns '' also for an error that only follows from an earlier one.
local function error_of(reply)
	local text = type(reply) == 'table' and reply.err or ''
	for _, sign in ipairs({ 'BUSYKEY', 'NOGROUP', 'no such key', 'key to exist', 'payload' }) do
		if text:find(sign, 1, true) then
			return ''
		end
	end
	return text
end

local results = { '' }
local test_keys = {}
for i, command in ipairs(commands) do
	local words = {}
	for word in command:gmatch('%S+') do
		table.insert(words, word)
		if word:find(REDIS_TEST_PREFIX, 1, true) then
			test_keys[word] = true
		end
	end
	local reply = redis.pcall(unpack(words))
	if words[1] == 'DUMP' and type(reply) == 'string' then
		results[1] = reply
	end
	results[i + 1] = error_of(reply)
	if i == 1 and results[2] ~= '' then
		return results -- without UNLINK write nothing, as it could not be deleted
	end
end
for key in pairs(test_keys) do
	redis.pcall('UNLINK', key)
end
return results
