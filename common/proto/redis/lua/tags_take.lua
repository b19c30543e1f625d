-- At the target. Deletes the keys that have moved from the list, and returns the next keys of their
-- tag. Returns 0 if there is no list, and 1 if the tag's slice is not sealed.
local list = KEYS[1]
local epoch_key = KEYS[2]
local mark = ARGV[1]
local group = ARGV[3] -- what the members of the tag begin with, without the '='
local moved = { unpack(ARGV, 5) }

--include parts/wrong_mark.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
for _, key in ipairs(moved) do
	redis.call('ZREM', list, group .. '=' .. key)
end
if not redis.call('ZSCORE', list, 's' .. mark .. '/' .. group:match('%d+')) then
	return redis.call('EXISTS', list)
end
local from, to = '[' .. group .. '=', '(' .. group .. '>'
local keys = redis.call('ZRANGEBYLEX', list, from, to, 'LIMIT', 0, 128)
for i, member in ipairs(keys) do
	keys[i] = member:sub(#group + 2)
end
return keys
