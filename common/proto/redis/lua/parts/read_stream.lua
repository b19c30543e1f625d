--include parts/piece.lua
--include parts/digits.lua
--include parts/stream_info.lua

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
		local consumers = redis.call('XINFO', 'CONSUMERS', name, group.name)
		local released = group.pending
		for _, consumer in ipairs(read_info(piece, 'CONSUMERS', consumers)) do
			put(piece, { '?XGROUP', 'CREATECONSUMER', group.name, consumer.name })
			released = released - consumer.pending
		end
		if released > 1 then
			piece.prefers_dump = true -- no command tells in which order XNACK has released them
		end
	end
end

-- For XADD IDMP. A server that does not know it may leave out the default settings.
local function put_idmp_settings(piece, info)
	local duration, size = info['idmp-duration'], info['idmp-maxsize']
	if not duration then
		return
	end
	local verb = duration == 100 and size == 100 and '?XCFGSET' or 'XCFGSET'
	put(piece, { verb, 'IDMP-DURATION', digits(duration), 'IDMP-MAXSIZE', digits(size) })
end

local function put_counters(piece, info, groups)
	local last_id = info['last-generated-id']
	put(piece, { 'XSETID', last_id })
	if info['entries-added'] then
		put(piece, {
			'?XSETID', last_id,
			'ENTRIESADDED', counter(piece, 'entries-added', info['entries-added']),
			'MAXDELETEDID', info['max-deleted-entry-id'],
		})
	end
	for _, group in ipairs(groups) do
		if group['entries-read'] then
			put(piece, {
				'?XGROUP', 'SETID', group.name, group['last-delivered-id'],
				'ENTRIESREAD', counter(piece, 'entries-read', group['entries-read']),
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
	if #words > 7900 then -- the target's unpack() takes no more
		piece.needs_dump = 'entry of so many fields'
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

-- The command that makes an entry pending. `row` is of XPENDING's answer.
local function claim_command(piece, group, row)
	local id, consumer, idle_ms = unpack(row)
	if #row > 4 then
		piece.needs_dump = 'pending entries'
	end
	if consumer == '' and idle_ms == -1 then
		-- XNACK has released it. With FATAL that sets the count to 2^63-1, which Lua rounds to 2^63.
		local deliveries = row[4] == 2 ^ 63 and '9223372036854775807'
			or counter(piece, 'delivery count', row[4])
		return { 'XNACK', group, 'FAIL', 'IDS', '1', id, 'RETRYCOUNT', deliveries, 'FORCE' }
	end
	return {
		'XCLAIM', group, consumer, '0', id,
		'IDLE', digits(idle_ms),
		'RETRYCOUNT', counter(piece, 'delivery count', row[4]),
		'FORCE', 'JUSTID',
	}
end

-- Reads some entries behind the id `after`, and as many pending entries of each group.
-- Returns them in the order of their ids, and true if there may be more. Each has its id, its
-- values unless it is deleted, and as its array the commands that claim it.
local function next_entries(piece, name, groups, after)
	local count = piece.stride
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
			table.insert(entry_of(row[1]), claim_command(piece, group.name, row))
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
	local info = read_info(piece, 'STREAM', { redis.call('XINFO', 'STREAM', name) })[1]
	local groups = read_info(piece, 'GROUPS', redis.call('XINFO', 'GROUPS', name))
	if cursor == '' then
		cursor = '0-0'
		put_groups(piece, name, groups)
		if not is_empty(info['iids-added']) then
			piece.prefers_dump = true -- no command sets these statistics
		end
	end
	repeat
		local bytes_before = piece.bytes
		local entries, more = next_entries(piece, name, groups, cursor)
		for _, entry in ipairs(entries) do
			if is_filled(piece) then
				return cursor
			end
			put_entry(piece, name, entry)
			cursor = entry.id
		end
		adapt_stride(piece, bytes_before)
	until not more
	put_counters(piece, info, groups)
	put_idmp_settings(piece, info)
end
