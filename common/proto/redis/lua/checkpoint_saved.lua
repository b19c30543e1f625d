-- At a source that has saved under this mark. Notes that: see absence().

--include parts/move.lua
--include parts/write_even_if_full.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
write_even_if_full()
redis.call('SET', REDIS_SAVED_PREFIX .. move.id, move.mark)
return 1
