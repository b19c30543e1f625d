-- At the target. Deletes the keys that have moved from the list, and returns the next keys of their
-- tag. Returns 0 if there is no list, and 1 if the tag's slice is not sealed.
local list = KEYS[1]
local epoch_key = KEYS[2]
local mark = ARGV[1]
local group = ARGV[3] -- what the members of the tag begin with, without the '='
local all_slices = 16 -- as the slice of `group`
local moved = { unpack(ARGV, 5) }

--include parts/wrong_mark.lua
--include parts/set_packed.lua

-- Appends packed keys of the group `prefix` to `keys`, until it has `most` of them.
local function read_packed(prefix, keys, most)
	local hash = group_hash(prefix)
	local _, _, tag = split_entry(prefix)
	local place = group_place(hash)
	local from = '[p' .. place
	while #keys < most do
		local leaf, bound, entries = read_leaf(list, from)
		for _, entry in ipairs(entries) do
			-- Two groups may have the same hash, so the key must also contain the tag.
			if #keys < most and entry:sub(1, 6) == hash and entry:find(tag, 7, true) then
				table.insert(keys, entry:sub(7))
			end
		end
		if not leaf or bound:sub(1, 8) ~= place then
			return
		end
		from = '(' .. leaf
	end
end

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
local most = 128
local is_packed = read_leaf(list, '[p') ~= nil
for i = first, last do
	local prefix = 'k' .. i .. source_and_tag
	for _, key in ipairs(moved) do
		redis.call('ZREM', list, prefix .. '=' .. key)
		if is_packed then
			set_packed(list, prefix, key, false)
		end
	end
	local seal = mark .. '/' .. i
	if not (redis.call('ZSCORE', list, 's' .. seal) or redis.call('ZSCORE', list, 'S' .. seal)) then
		return redis.call('EXISTS', list)
	end
	if is_packed then
		read_packed(prefix, keys, most)
	end
	local from, to = '[' .. prefix .. '=', '(' .. prefix .. '>'
	for _, member in ipairs(redis.call('ZRANGEBYLEX', list, from, to, 'LIMIT', 0, most - #keys)) do
		table.insert(keys, member:sub(#prefix + 2))
	end
end
return keys
