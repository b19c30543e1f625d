-- Delete notes that have not changed. ARGV for each: rack, key, value. With the rack '' it is the
-- mark of a restart, and a key that is not '' takes its place. A store without notes and marks
-- keeps none of our keys.
local function clear(hash, field, value)
	return redis.call('HGET', hash, field) == value and redis.call('HDEL', hash, field)
end

for i = 1, #ARGV, 3 do
	local rack = ARGV[i]
	local left
	if rack == '' then
		if clear(REDIS_HEAL_KEY, 'restart', ARGV[i + 2]) and ARGV[i + 1] ~= '' then
			redis.call('HSET', REDIS_HEAL_KEY, 'restart', ARGV[i + 1])
		end
		left = redis.call('HEXISTS', REDIS_HEAL_KEY, 'restart')
	else
		clear(REDIS_NOTES_PREFIX .. rack, ARGV[i + 1], ARGV[i + 2])
		left = redis.call('EXISTS', REDIS_NOTES_PREFIX .. rack)
	end
	if left == 0 then
		redis.call('HDEL', REDIS_HEAL_KEY, 'lease/' .. rack)
	end
end
if redis.call('EXISTS', REDIS_HEAL_KEY) == 0 then
	redis.call('UNLINK', REDIS_WRITERS_KEY)
end
return 1
