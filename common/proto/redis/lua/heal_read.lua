-- Read keys at their source. ARGV: how, the worker, the keys. Returns for each key: state, dump,
-- lifetime. `how` is 'dump', 'state' for an empty dump, or 'busy'. With 'busy' the state is '?'
-- until the worker has been the only one for 1.2 s that asks so for this key.
--include parts/heal_state.lua
--include parts/heal_now.lua
local how, worker = ARGV[1], ARGV[2]

local function is_only_writer(key, now)
	local entry = redis.call('HGET', REDIS_WRITERS_KEY, key) or ''
	local writer, since = string.match(entry, '^(%S+) (%d+)$')
	if writer == worker then
		return now - tonumber(since) >= 1200
	end
	redis.call('HSET', REDIS_WRITERS_KEY, key, string.format('%s %d', worker, now))
	redis.call('PEXPIRE', REDIS_WRITERS_KEY, 10000)
	return false
end

local reply, bytes, now = {}, 0, now_ms()
for i = 3, #ARGV do
	local state, dump, ttl = '?', '', 0
	if how ~= 'busy' or is_only_writer(ARGV[i], now) then
		state, dump, ttl = state_of(ARGV[i])
	end
	reply[#reply + 1] = state
	reply[#reply + 1] = how == 'state' and '' or dump
	reply[#reply + 1] = string.format('%.0f', ttl)
	bytes = bytes + #dump
	if bytes > HEAL_DUMP_BYTES then
		break
	end
end
return reply
