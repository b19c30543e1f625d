--include parts/digits.lua

local function set_of(names)
	local set = {}
	for name in names:gmatch('%S+') do
		set[name] = true
	end
	return set
end

-- The fields of XINFO that read_stream.lua takes care of, or that follow from those. The times of
-- consumers begin anew.
local known_fields = {
	STREAM = 'length radix-tree-keys radix-tree-nodes last-generated-id max-deleted-entry-id '
		.. 'entries-added recorded-first-entry-id groups first-entry last-entry '
		.. 'idmp-duration idmp-maxsize iids-added iids-duplicates',
	GROUPS = 'name consumers pending last-delivered-id entries-read lag',
	CONSUMERS = 'name pending idle inactive',
}

local function is_empty(value)
	if type(value) == 'table' then
		return next(value) == nil
	end
	return not value or value == 0 or value == '' or value == '0-0'
end

-- Turns rows of an answer to XINFO `subject` into tables, by the names of their fields. Any other
-- field than the known ones needs a dump, unless it is empty. Among them are the ids that XADD IDMP
-- remembers, and all that later servers add.
local function read_info(piece, subject, rows)
	local known = set_of(known_fields[subject])
	local maps = {}
	for n, row in ipairs(rows) do
		local map = {}
		for i = 1, #row, 2 do
			map[row[i]] = row[i + 1]
			if not known[row[i]] and not is_empty(row[i + 1]) then
				piece.needs_dump = piece.needs_dump or row[i]
			end
		end
		maps[n] = map
	end
	return maps
end

-- A counter of a stream as text. Lua rounds numbers from 2^53 on, so these need a dump.
local function counter(piece, feature, number)
	if math.abs(number) >= 2 ^ 53 then
		piece.needs_dump = feature
	end
	return digits(number)
end
