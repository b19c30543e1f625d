-- Deletes an old copy at a server that does not own the key. Returns 1, or 0 if there was none.
local key = KEYS[1]

--wrap parts/quietly.lua

return redis.call('UNLINK', key)
