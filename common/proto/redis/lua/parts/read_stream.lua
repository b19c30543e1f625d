--include parts/piece.lua
--include parts/digits.lua

-- Turns a reply of names and values in turn into a table.
local function as_map(reply)
	local map = {}
	for i = 1, #reply, 2 do
		map[reply[i]] = reply[i + 1]
	end
	return map
end

-- Pads an id with zeros, so that ids compare as texts.
local function sortable(id)
	local time, sequence = id:match('(%d+)%-(%d+)')
	return ('0'):rep(20 - #time) .. time .. ('0'):rep(20 - #sequence) .. sequence
end

local function put_groups(piece, name, groups)
	-- These two make an empty stream.
	put(piece, { 'XGROUP', 'CREATE', 'twinring', '0', 'MKSTREAM' })
	put(piece, { 'XGROUP', 'DESTROY', 'twinring' })
	for _, group in ipairs(groups) do
		put(piece, { 'XGROUP', 'CREATE', group.name, group['last-delivered-id'] })
		for _, consumer in ipairs(redis.call('XINFO', 'CONSUMERS', name, group.name)) do
			put(piece, { '?XGROUP', 'CREATECONSUMER', group.name, as_map(consumer).name })
		end
	end
end

local function put_counters(piece, name, groups)
	local info = as_map(redis.call('XINFO', 'STREAM', name))
	local last_id = info['last-generated-id']
	put(piece, { 'XSETID', last_id })
	if info['entries-added'] then
		put(piece, {
			'?XSETID', last_id,
			'ENTRIESADDED', digits(info['entries-added']),
			'MAXDELETEDID', info['max-deleted-entry-id'],
		})
	end
	for _, group in ipairs(groups) do
		if group['entries-read'] then
			put(piece, {
				'?XGROUP', 'SETID', group.name, group['last-delivered-id'],
				'ENTRIESREAD', digits(group['entries-read']),
			})
		end
	end
end

-- XCLAIM takes only an entry that exists. So an entry that is pending but deleted is added, claimed
-- and deleted again: by XTRIM if it was before the first entry, as XDEL would spoil the groups'
-- lag.
local function put_entry(piece, name, entry)
	local words = { 'XADD', entry.id }
	for i, text in ipairs(entry.values or { '-', '-' }) do
		words[i + 2] = text
	end
	put(piece, words)
	for _, claim in ipairs(entry) do
		put(piece, claim)
	end
	if not entry.values then
		local is_first = #redis.call('XRANGE', name, '-', entry.id, 'COUNT', 1) == 0
		put(piece, is_first and { 'XTRIM', 'MAXLEN', '0' } or { 'XDEL', entry.id })
	end
end

-- Reads about `count` entries behind the id `after`, and as many pending entries of each group.
-- Returns them in the order of their ids, and true if there may be more. Each has its id, its
-- values unless it is deleted, and as its array the commands that claim it.
local function next_entries(name, groups, after, count)
	local by_id = {}
	local ids = {}
	local seen_to -- the id up to which all lists are complete; nil: to the end

	local function entry_of(id)
		local padded = sortable(id)
		if not by_id[padded] then
			by_id[padded] = { id = id }
			ids[#ids + 1] = id ~= after and padded or nil
		end
		return by_id[padded]
	end

	local function note_end(list)
		local last = #list > count and sortable(list[#list][1])
		if last and (not seen_to or last < seen_to) then
			seen_to = last
		end
	end

	local range = redis.call('XRANGE', name, after, '+', 'COUNT', count + 1)
	for _, row in ipairs(range) do
		entry_of(row[1]).values = row[2]
	end
	note_end(range)
	for _, group in ipairs(groups) do
		local pending = {}
		if group.pending > 0 then
			pending = redis.call('XPENDING', name, group.name, after, '+', count + 1)
		end
		for _, row in ipairs(pending) do
			local id, consumer, idle_ms, deliveries = unpack(row)
			table.insert(entry_of(id), {
				'XCLAIM', group.name, consumer, '0', id,
				'IDLE', digits(idle_ms),
				'RETRYCOUNT', digits(deliveries),
				'FORCE', 'JUSTID',
			})
		end
		note_end(pending)
	end

	table.sort(ids)
	local entries = {}
	for i, padded in ipairs(ids) do
		if seen_to and padded > seen_to then
			break
		end
		entries[i] = by_id[padded]
	end
	return entries, seen_to ~= nil
end

-- The groups come first. Then entries and pending entries go together, in the order of their ids.
-- The cursor is the last id that was copied.
local function read_stream(piece, name, cursor)
	local groups = redis.call('XINFO', 'GROUPS', name)
	for i, group in ipairs(groups) do
		groups[i] = as_map(group)
	end
	if cursor == '' then
		cursor = '0-0'
		put_groups(piece, name, groups)
	end
	repeat
		local bytes_before = piece.bytes
		local entries, more = next_entries(name, groups, cursor, piece.stride)
		for _, entry in ipairs(entries) do
			if is_filled(piece) then
				return cursor
			end
			put_entry(piece, name, entry)
			cursor = entry.id
		end
		adapt_stride(piece, bytes_before)
	until not more
	put_counters(piece, name, groups)
end
