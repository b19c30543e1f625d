-- A proxy raises the progress counter of a primary that refuses INCR.
local counter = KEYS[1]

--include parts/write_even_if_full.lua

write_even_if_full()
return redis.call('INCRBY', counter, 1) -- a ring change needs this command anyway
