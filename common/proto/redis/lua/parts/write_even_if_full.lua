-- Call this before the script's first write. A full server refuses a script's first write if that
-- needs memory, but never stops a script that has written. UNLINK needs no memory.
local function write_even_if_full()
	redis.call('UNLINK', RESP_OWN_PREFIX .. 'none')
end
