-- At the source of a RENAME or COPY between servers: see transaction/rename.h. Locks the key
-- against other renames, and removes it if it still has the stamp `copied`.
-- Returns a word, '1' if the caller had the lock before, and the results of dump_and_stamp().
local key = KEYS[1]
local token = ARGV[1] -- empty for COPY, which needs no lock
local lock_ms = ARGV[2] -- '0': only unlock
local copied = ARGV[3] -- empty at the first call

--include parts/stamp.lua

local lock = REDIS_RENAME_PREFIX .. key
local holder = token ~= '' and redis.call('GET', lock)
local had_lock = holder == token and '1' or '0'
if holder and holder ~= token then
	return { 'busy' }
end
if lock_ms == '0' then
	redis.call('UNLINK', lock)
	return { 'done' }
end
local value, lifetime, stamp = dump_and_stamp(key)
if value == '' then
	return { 'missing', had_lock }
end
if stamp == copied then
	-- Subscribers hear 'rename_from', and nothing of our own key.
	redis.call('RENAME', key, lock)
	redis.call('UNLINK', lock)
	return { 'done' }
end
if token ~= '' then
	redis.call('SET', lock, token, 'PX', lock_ms)
end
return { 'value', had_lock, value, lifetime, stamp }
