-- One step through a hash of notes, or with the hash '' through all keys. Returns as SCAN does.
local hash, cursor, count = ARGV[1], ARGV[2], ARGV[3]
if hash == '' then
	return redis.call('SCAN', cursor, 'COUNT', count)
end
return redis.call('HSCAN', hash, cursor, 'COUNT', count)
