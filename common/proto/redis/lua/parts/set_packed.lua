--include parts/read_leaf.lua

local function group_hash(group)
	return struct.pack('>I6', tonumber(redis.sha1hex(group):sub(1, 12), 16))
end

local function group_place(entry)
	return string.format('%02x%02x%02x%02x', entry:byte(1, 4))
end

local function place_of(entry)
	return group_place(entry) .. redis.sha1hex(entry):sub(1, 5)
end

local function write_leaf(list, bound, entries)
	if #entries > 0 then
		redis.call('ZADD', list, 0, 'p' .. bound .. cmsgpack.pack(entries))
	end
end

-- Writes the lower half of `entries` as a leaf of its own, and returns the others.
local function split_leaf(list, entries)
	local numbers, sorted, lower, upper = {}, {}, {}, {}
	for i, entry in ipairs(entries) do
		numbers[i] = tonumber(place_of(entry), 16)
		sorted[i] = numbers[i]
	end
	table.sort(sorted)
	local middle, bound = sorted[math.floor(#sorted / 2)], nil
	if middle == sorted[#sorted] then
		return entries
	end
	for i, entry in ipairs(entries) do
		table.insert(numbers[i] <= middle and lower or upper, entry)
		bound = numbers[i] == middle and place_of(entry) or bound
	end
	write_leaf(list, bound, lower)
	return upper
end

-- Adds the key to its group, or takes it out. A full server refuses it as the script's first write.
local function set_packed(list, group, key, is_listed)
	local entry = group_hash(group) .. key
	local leaf, bound, entries = read_leaf(list, '[p' .. place_of(entry))
	local at = #entries
	while at > 0 and entries[at] ~= entry do
		at = at - 1
	end
	if is_listed == (at > 0) then
		return
	end
	if is_listed then
		table.insert(entries, entry)
	else
		table.remove(entries, at)
	end
	write_leaf(list, bound, is_listed and #entries > 48 and split_leaf(list, entries) or entries)
	if leaf then
		redis.call('ZREM', list, leaf)
	end
end

-- Returns the group, the key and the tag of a plain entry. A group alone has an empty key.
local function split_entry(text)
	local length, at = text:match('^k%d+ .-:%d+ (%d+):()')
	return text:sub(1, at + length - 1), text:sub(at + length + 1), text:sub(at, at + length - 1)
end
