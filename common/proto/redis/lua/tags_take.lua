-- At the target. Deletes the keys that have moved from the list, and returns the next keys of their
-- tag. Returns 0 if there is no list, and 1 if the tag's slice is not sealed.
local list = KEYS[1]
local epoch_key = KEYS[2]
local mark = ARGV[1]
local group = ARGV[3] -- what the members of the tag begin with, without the '='
local all_slices = 16 -- as the slice of `group`
local moved = { unpack(ARGV, 5) }

--include parts/wrong_mark.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
local slice, source_and_tag = group:match('^k(%d+)(.*)$')
local first, last = tonumber(slice), tonumber(slice)
if first == all_slices then
	first, last = 0, all_slices - 1
end
local keys = {}
for i = first, last do
	local prefix = 'k' .. i .. source_and_tag
	for _, key in ipairs(moved) do
		redis.call('ZREM', list, prefix .. '=' .. key)
	end
	if not redis.call('ZSCORE', list, 's' .. mark .. '/' .. i) then
		return redis.call('EXISTS', list)
	end
	local from, to = '[' .. prefix .. '=', '(' .. prefix .. '>'
	for _, member in ipairs(redis.call('ZRANGEBYLEX', list, from, to, 'LIMIT', 0, 128 - #keys)) do
		table.insert(keys, member:sub(#prefix + 2))
	end
end
return keys
