-- At a source. Writes a key of ours and deletes it, so that the server reports it as changed.
local key = KEYS[1]

--include parts/write_even_if_full.lua

write_even_if_full()
redis.call('SET', key, 1)
return redis.call('UNLINK', key)
