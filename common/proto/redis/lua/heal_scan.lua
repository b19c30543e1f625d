-- One step through the notes of a rack, or with the rack '' through all keys. Returns as SCAN does.
local rack, cursor, count = ARGV[1], ARGV[2], ARGV[3]
if rack == '' then
	return redis.call('SCAN', cursor, 'COUNT', count)
end
return redis.call('HSCAN', REDIS_NOTES_PREFIX .. rack, cursor, 'COUNT', count)
