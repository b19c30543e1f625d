-- Tell what this store knows, and mark it if it has restarted or was flushed.
-- ARGV: the worker; `lease`; `known`; `wanted`; the version of the lists that it has; `flushes`;
-- and for each rack: its name, and '1' if it wants more than a sample of its lists.
--   lease    0: the worker does not work for this store; 1: it would; 2: it knows of work
--   known    the store's last run id; or '<N': it has restarted if its uptime is below N s; or ''
--   wanted   '', 'compare', 'fill', 'range', or 'empty' to fill the store if it has no keys
--   flushes  the store's count of FLUSHALL and FLUSHDB at the last poll
-- Returns {run id, keys, flushes, birth} if there is nothing to tell. Else these follow: mark, 1 if
-- the worker has the lease, evicts(), version, and for each rack: flag, number of notes, their
-- list, number of reports, their list. The lists are empty for a known version, and may be samples.
--include parts/heal_index.lua
--include parts/heal_run_id.lua
--include parts/write_even_if_full.lua
local LEASE_MS, SAMPLE = 5000, 64
local worker, lease, known, wanted = unpack(ARGV, 1, 4)
local run, keys = run_id(), redis.call('DBSIZE')

-- A store that has only our keys, such as its label, is empty.
if keys > 0 and keys <= 8 then
	keys = keys - #redis.call('KEYS', RESP_OWN_PREFIX .. '*')
end

local function field(name)
	return redis.call('HGET', REDIS_HEAL_KEY, name) or ''
end

local function count_flushes()
	local info = redis.call('INFO', 'commandstats')
	local function calls(command)
		local _, at = string.find(info, 'cmdstat_' .. command .. ':calls=', 1, true)
		return at and string.match(info, '^%d+', at + 1) or 0
	end
	return calls('flushall') + calls('flushdb')
end

-- Clients may have written since the start. Before Redis 7 only their changes tell. An AOF without
-- a preamble has an empty base until its first rewrite. So an AOF counts as loaded if it is
-- over twice as large as all that clients have sent.
local function has_loaded_nothing()
	local info = redis.call('INFO', 'persistence')
	if number_in(info, 'aof_enabled') == 1 then
		local sent = number_in(redis.call('INFO', 'stats'), 'total_net_input_bytes') or 0
		return number_in(info, 'aof_base_size') == 0 and
			(number_in(info, 'aof_current_size') or 0) <= 2 * sent
	end
	local loaded = number_in(info, 'rdb_last_load_keys_loaded')
	return loaded == 0 or
		(not loaded and (number_in(info, 'rdb_changes_since_last_save') or 0) >= keys)
end

-- Filling that goes on after a restart keeps its time. A store with a new range may have old keys
-- of it, so it is compared afterwards.
local function set_mark(is_empty)
	local rest = keys > 0 and string.match(field('restart'), '^%x+( .* empty)$')
	if wanted == 'range' and keys > 0 then
		rest = string.format(' %.0f range empty', now_ms())
	elseif not rest or is_empty then
		rest = string.format(' %.0f%s', now_ms(), (is_empty or keys == 0) and ' empty' or '')
	end
	write_even_if_full()
	redis.call('HSET', REDIS_HEAL_KEY, 'restart', run .. rest)
end

local function has_lease(has_work)
	local owner, ends = string.match(field('lease/'), '^(%S+) (%d+)$')
	if owner and owner ~= worker and tonumber(ends) > now_ms() then
		return 0
	elseif has_work then
		write_even_if_full()
		redis.call('HSET', REDIS_HEAL_KEY, 'lease/',
			string.format('%s %.0f', worker, now_ms() + LEASE_MS))
	elseif owner then
		redis.call('HDEL', REDIS_HEAL_KEY, 'lease/')
	end
	return has_work and 1 or 0
end

-- Returns the version of the rack's notes.
local function renew_index(rack, count)
	local index = field('lease/' .. rack)
	local version, indexed, ends = string.match(index, '^(%w+):(%d+) (%d+)$')
	if (count > 0 or index ~= '') and
		(count ~= tonumber(indexed or '') or tonumber(ends) < now_ms() + LEASE_MS) then
		write_even_if_full()
		index_notes(rack, version or worker, 0)
	end
	return version or ''
end

local function list(hash, count, is_wanted)
	return count > (is_wanted and HEAL_LISTED_MAX or SAMPLE) and
		redis.call('HSCAN', hash, 0, 'COUNT', SAMPLE)[2] or redis.call('HGETALL', hash)
end

local flushes = count_flushes()

-- The first worker that notices a restart marks it for all.
local young_s = tonumber(string.match(known, '^<(%d+)') or '')
if known ~= '' and known ~= run and field('run') ~= run and (not young_s or
	(number_in(redis.call('INFO', 'server'), 'uptime_in_seconds') or young_s) < young_s) then
	set_mark(has_loaded_nothing() or wanted == 'fill')
	redis.call('HSET', REDIS_HEAL_KEY, 'run', run)
elseif wanted ~= '' and (wanted ~= 'empty' or keys == 0) then
	set_mark(wanted == 'fill')
elseif known == run and flushes > tonumber(ARGV[6]) and field('restart') == '' then
	-- It is compared, and not filled: the operator may be flushing one store after the other.
	write_even_if_full()
	redis.call('HSET', REDIS_HEAL_KEY, 'restart', string.format('%s %.0f', run, now_ms()))
end
if has_counted_evictions() and field('evicted') == '' then
	write_even_if_full()
	redis.call('HSET', REDIS_HEAL_KEY, 'evicted', 1)
end
local ours = {REDIS_HEAL_KEY}
for i = 7, #ARGV, 2 do
	ours[#ours + 1] = REDIS_HINTS_PREFIX .. ARGV[i]
	ours[#ours + 1] = REDIS_REPORTS_PREFIX .. ARGV[i]
end
local found = redis.call('EXISTS', unpack(ours))
local birth, lasting = '', 0
if found > 0 then
	local values = redis.call('HMGET', REDIS_HEAL_KEY, 'birth', 'run', 'evicted')
	birth = values[1] or ''
	for i = 1, 3 do
		lasting = lasting + (values[i] and 1 or 0)
	end
end
if lease ~= '2' and (found == 0 or (found == 1 and lasting > 0 and
	redis.call('HLEN', REDIS_HEAL_KEY) == lasting)) then
	return {run, keys, flushes, birth}
end

local mark, evicting = field('restart'), evicts()
local has_work, version = lease == '2' or (lease == '1' and mark ~= ''), run .. evicting
local reply = {run, keys, flushes, birth, mark, has_lease(has_work), evicting, ''}
for i = 7, #ARGV, 2 do
	local notes = redis.call('HLEN', REDIS_HINTS_PREFIX .. ARGV[i])
	local reports = redis.call('HLEN', REDIS_REPORTS_PREFIX .. ARGV[i])
	local index, flag = renew_index(ARGV[i], notes + reports), field('flag/' .. ARGV[i])
	version = table.concat({version, index, flag, notes, ARGV[i + 1]}, ' ')
	for _, value in ipairs({flag, notes, {}, reports, {}}) do
		reply[#reply + 1] = value
	end
end
reply[8] = redis.sha1hex(version)
for rack = 0, reply[8] ~= ARGV[5] and (#ARGV - 8) / 2 or -1 do
	local name, at = ARGV[7 + 2 * rack], 10 + 5 * rack
	local is_wanted = ARGV[8 + 2 * rack] == '1'
	reply[at + 1] = list(REDIS_HINTS_PREFIX .. name, reply[at], is_wanted)
	reply[at + 3] = list(REDIS_REPORTS_PREFIX .. name, reply[at + 2], is_wanted)
end
return reply
