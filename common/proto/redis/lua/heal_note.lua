-- Store notes. Returns 1, or 0 if the store has another run id than the worker knows.
-- ARGV: the worker, a unique text, `lost`, that run id or '', and for each note: rack, stamp, key.
-- The store may have lost the writes before the stamp `lost`, so their notes are weak.
-- The stamp has one of these forms:
--   NUMBER    a plain stamp
--   =NUMBER   a mend has brought the write here, so `lost` does not apply
--   ?NUMBER   the write may have changed nothing; it counts if the key differs since the last '?'
--   expiring  a weak note, but only if the key has a lifetime or is gone
--   shared    a weak note, but only if another worker mends the key as a busy one
-- The worker takes the lease: only its connection keeps a mend behind its own queued writes.
--include parts/heal_lease.lua
--include parts/heal_run_id.lua
--include parts/write_even_if_full.lua
local WEAK, YIELDING, DUMPED_BYTES = 1, 2, 16384
local worker, unique, lost = ARGV[1], ARGV[2], tonumber(ARGV[3])

local function digest_of(key)
	local size = redis.pcall('MEMORY', 'USAGE', key)
	if type(size) == 'number' and size > DUMPED_BYTES then
		return string.format('%x', size)
	end
	return string.sub(redis.sha1hex(redis.call('DUMP', key) or ''), 1, 8)
end

-- Returns the stamp, or nil for no note; and what follows the unique text.
local function judge(how, key, before)
	if how == 'expiring' then
		return redis.call('PTTL', key) ~= -1 and WEAK or nil, ''
	elseif how == 'shared' then
		local writer = string.match(redis.call('HGET', REDIS_WRITERS_KEY, key) or '', '^%S+')
		return writer and writer ~= worker and WEAK or nil, ''
	elseif string.sub(how, 1, 1) == '=' then
		return tonumber(string.sub(how, 2)), ''
	elseif tonumber(string.match(how, '%d+')) < lost then
		return WEAK, ''
	elseif string.sub(how, 1, 1) ~= '?' then
		return tonumber(how), ''
	end
	local digest, was = digest_of(key), string.match(before, '^%d+:%d+:%w+:(%x+)$')
	return was and was ~= digest and tonumber(string.sub(how, 2)) or YIELDING, ':' .. digest
end

local function is_odd(stamp)
	return stamp > YIELDING and stamp % 2 == 1
end

if ARGV[4] ~= '' and ARGV[4] ~= run_id() then
	return 0
end
write_even_if_full()
local racks, stored = {}, now_ms()
for i = 5, #ARGV, 3 do
	local notes, key = REDIS_NOTES_PREFIX .. ARGV[i], ARGV[i + 2]
	local before = redis.call('HGET', notes, key) or ''
	local new, digest = judge(ARGV[i + 1], key, before)
	if new then
		local old = tonumber(string.match(before, '^%d+')) or 0
		local stamp = math.max(old, new)
		if (is_odd(old) or is_odd(new)) and not is_odd(stamp) then
			stamp = stamp + 1
		end
		redis.call('HSET', notes, key,
			string.format('%.0f:%.0f:%s%s', stamp, stored, unique, digest))
		if not racks[ARGV[i]] then
			racks[ARGV[i]] = true
			take_lease(ARGV[i], worker)
		end
	end
end
return 1
