-- Empties a server that has no label. Looking and emptying are one step, so that no label can come
-- in between. A server that refuses FLUSHDB is emptied key by key. Returns OK, or the next cursor.
local label_key = KEYS[1]
local cursor = ARGV[1]

--wrap parts/quietly.lua
--include parts/replicate_effects.lua

if redis.call('EXISTS', label_key) == 1 then
	return redis.error_reply('it belongs to a store: it has the key ' .. label_key)
end
-- With ASYNC the server is empty at once, and gives its memory back in the background.
if cursor == '0' and redis.pcall('FLUSHDB', 'ASYNC').ok then
	return { ok = 'OK' }
end
local scan = redis.call('SCAN', cursor, 'COUNT', 1000)
for _, key in ipairs(scan[2]) do
	redis.call('UNLINK', key)
end
return scan[1] == '0' and { ok = 'OK' } or scan[1]
