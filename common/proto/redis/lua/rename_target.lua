-- At the target of a RENAME or COPY between servers: see transaction/rename.h. Writes the key.
-- Returns a word, the key's new stamp, and its former DUMP and lifetime.
local key = KEYS[1]
local verb = ARGV[1] -- 'RENAME' or 'COPY'
local expected = ARGV[2] -- the stamp that the key must have; '*': any
local lifetime = ARGV[3]
local value = ARGV[4] -- empty: take back a key that was missing

--include parts/put_dump.lua
--include parts/stamp.lua

local spare = REDIS_RENAME_SPARE_KEY
-- Two renames that swap their keys could each remove the other's copy.
if verb == 'RENAME' and redis.call('EXISTS', REDIS_RENAME_PREFIX .. key) == 1 then
	return { 'busy' }
end
local old_value, old_lifetime, stamp = dump_and_stamp(key)
if expected ~= '*' and stamp ~= expected then
	return { 'differs' }
end
-- By way of our own key, so that subscribers hear the events of the client's command.
if value == '' then
	redis.call('RENAME', key, spare)
else
	local reply = put_dump(spare, lifetime, value)
	if not reply.err then
		reply = verb == 'COPY' and redis.pcall('COPY', spare, key, 'REPLACE')
			or redis.pcall('RENAME', spare, key)
	end
	if type(reply) == 'table' and reply.err then
		redis.call('UNLINK', spare)
		return reply
	end
end
redis.call('UNLINK', spare)
if verb == 'COPY' then
	return { 'done' }
end
return { 'done', select(3, dump_and_stamp(key)), old_value, old_lifetime }
