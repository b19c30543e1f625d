-- Look at keys. ARGV: how, `rested_ms`, the number of racks, the racks; then for each key its name,
-- and its state at the last look. Returns {run id, mark, evicts(), flagged racks, awaited racks},
-- and for each key {state, extra, lifetime} with the rack and value of each of its notes. Racks
-- count from 0, and a set of them is a number. Much work leaves fewer answers than keys.
--   how      state                      extra
--   exists   '' or '1'
--   state    state_of()
--   used     the same; 'U' if unused()
--   deep     the same                   contents_of(), if the key is small or has not changed
--   dump     the same                   its dump, also of a large key; '' if that is far too large
-- A rack is awaited if a write for it was open `rested_ms` ago, and still is.
--include parts/heal_contents.lua
--include parts/heal_evicts.lua
--include parts/heal_hint_of.lua
--include parts/heal_open.lua
--include parts/heal_run_id.lua
local SMALL_BYTES, ELEMENT_BYTES = 16384, 64
local how, rack_count = ARGV[1], tonumber(ARGV[3])

-- A read moves a key to the front of the LRU order. That does no harm among the quarter of the keys
-- that is there anyway, and a restart loses the writes of those. Returns their longest idle time;
-- nil if the store is no full cache. Also returns true if it evicts only keys with a lifetime.
local function used_s()
	local info, times = redis.call('INFO', 'memory'), {}
	local most = number_in(info, 'maxmemory') or 0
	if most == 0 or number_in(info, 'used_memory') < 0.8 * most or
		not string.find(info, 'maxmemory_policy:%l+%-lru') then
		return nil
	end
	for i = 1, 32 do
		times[i] = tonumber(redis.pcall('OBJECT', 'IDLETIME', redis.call('RANDOMKEY') or '')) or 0
	end
	table.sort(times)
	return times[8], string.find(info, 'maxmemory_policy:volatile') ~= nil
end

local longest_s, is_volatile
if how == 'used' then
	longest_s, is_volatile = used_s()
end

local function unused(key)
	return longest_s and (tonumber(redis.pcall('OBJECT', 'IDLETIME', key)) or 0) > longest_s and
		not (is_volatile and redis.call('PTTL', key) < 0)
end

-- Redis counts a reply as used memory: a full store would refuse writes for it, or evict keys.
local function can_dump(size)
	local info = redis.call('INFO', 'memory')
	local most = number_in(info, 'maxmemory') or 0
	return size <= HEAL_FILLED_BYTES and (most == 0 or number_in(info, 'used_memory') + size <= most)
end

-- Also returns the work that it took, in bytes.
local function look(key, before)
	if how == 'exists' then
		return {redis.call('EXISTS', key) == 1 and '1' or ''}, 0
	elseif unused(key) then
		return {'U', '', ''}, 0
	end
	local state, dump, ttl, size = state_of(key)
	local extra, count = '', 0
	if how == 'dump' then
		if state ~= '' and dump == '' and can_dump(size) then
			dump = dump_with_flag(redis.call, key) or ''
		end
		extra = dump
	elseif how == 'deep' and dump ~= '' and (state == before or #dump <= SMALL_BYTES) then
		extra, count = contents_of(key, dump)
	end
	return {state, extra, string.format('%.0f', ttl)}, #dump + ELEMENT_BYTES * count
end

local awaited, noted, bytes = awaited_racks(tonumber(ARGV[2])), {}, 0
local reply = {run_id(), redis.call('HGET', REDIS_HEAL_KEY, 'restart') or '', evicts(), 0, 0}
for rack = 0, rack_count - 1 do
	local name = ARGV[rack + 4]
	reply[4] = reply[4] + redis.call('HEXISTS', REDIS_HEAL_KEY, 'flag/' .. name) * 2 ^ rack
	reply[5] = reply[5] + (awaited[name] and 2 ^ rack or 0)
	if redis.call('EXISTS', REDIS_HINTS_PREFIX .. name, REDIS_REPORTS_PREFIX .. name) > 0 then
		noted[#noted + 1] = rack
	end
end
for i = rack_count + 4, #ARGV, 2 do
	local answer, work = look(ARGV[i], ARGV[i + 1])
	for _, rack in ipairs(how == 'exists' and {} or noted) do
		local note = note_of(ARGV[rack + 4], ARGV[i])
		if note then
			answer[#answer + 1] = rack
			answer[#answer + 1] = note
		end
	end
	reply[#reply + 1] = answer
	bytes = bytes + work
	if bytes > HEAL_DUMP_BYTES then
		break
	end
end
return reply
