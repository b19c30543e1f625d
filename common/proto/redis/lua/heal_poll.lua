-- Tell what this store knows, and mark it if it has restarted. Returns {run id, keys, mark, lease
-- of the comparison}, and for each rack: the number of its notes, its lease, and the noted keys.
-- `known`: the run id that the worker has seen last, or ''. Then pairs: a rack, and what the worker
-- can do for it: 0 nothing, 1 wait, 2 mend.
--include parts/heal_lease.lua
--include parts/heal_run_id.lua

local function renew_lease(rack, worker)
	local lease = redis.call('HGET', REDIS_HEAL_KEY, 'lease/' .. rack) or ''
	local owner, ends = string.match(lease, '^(%S+) (%d+)$')
	if owner and owner ~= worker and tonumber(ends) > now_ms() then
		return 0
	end
	take_lease(rack, worker)
	return 1
end

local worker, known = ARGV[1], ARGV[2]
local id = run_id()
local mark = redis.call('HGET', REDIS_HEAL_KEY, 'restart') or ''
if known ~= '' and known ~= id and string.sub(mark, 1, #id) ~= id then
	mark = string.format('%s %d', id, now_ms())
	redis.call('HSET', REDIS_HEAL_KEY, 'restart', mark)
end
local reply = {id, redis.call('DBSIZE'), mark, mark ~= '' and renew_lease('', worker) or 0}
for i = 3, #ARGV, 2 do
	local notes = REDIS_NOTES_PREFIX .. ARGV[i]
	local count = redis.call('HLEN', notes)
	local lists = count > 0 and count <= HEAL_LISTED_MAX and ARGV[i + 1] == '2'
	reply[#reply + 1] = count
	reply[#reply + 1] = count > 0 and ARGV[i + 1] ~= '0' and renew_lease(ARGV[i], worker) or 0
	reply[#reply + 1] = lists and redis.call('HKEYS', notes) or {}
end
return reply
