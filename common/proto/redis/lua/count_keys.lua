-- DBSIZE without our own keys. The records of a ring change stay on the servers for some seconds
-- after its end, and the values of conflicts stay until an operator deletes them.
local label_key = KEYS[1]
local epoch_key = KEYS[2]
local epoch = ARGV[1] -- of the last change
local last_step = tonumber(ARGV[2])

local count = redis.call('DBSIZE')
local function leave_out(...)
	count = count - redis.call('EXISTS', ...)
end

leave_out(label_key, epoch_key, REDIS_CONFLICTS_KEY, REDIS_COPIES_KEY, REDIS_PROGRESS_KEY)
local prefixes = {
	REDIS_MOVED_PREFIX,
	REDIS_KEPT_PREFIX,
	REDIS_TAGS_PREFIX,
	REDIS_PARTS_PREFIX,
	REDIS_ROOM_PREFIX,
}
for _, prefix in ipairs(prefixes) do
	leave_out(prefix .. epoch, prefix .. epoch .. '-r')
end

-- Half copies of keys that have expired, or of a move that was aborted.
for _, id in ipairs({ epoch, epoch .. '-r' }) do
	for _, key in ipairs(redis.call('HKEYS', REDIS_PARTS_PREFIX .. id)) do
		leave_out(REDIS_PART_PREFIX .. id .. ':' .. key)
	end
end

-- The mover may have noted the server's run id under the mark of any step.
local mark = redis.call('GET', epoch_key) or ''
local records = REDIS_MOVED_PREFIX .. epoch
last_step = math.max(last_step, tonumber(mark:match('%.(%d+)$') or 0))
for step = 0, math.min(last_step, 1000) do
	local suffix = ':' .. epoch .. '.' .. step
	leave_out(records .. suffix, records .. '-r' .. suffix)
end

for _, name in ipairs(redis.call('HKEYS', REDIS_CONFLICTS_KEY)) do
	leave_out(name)
end
return count
