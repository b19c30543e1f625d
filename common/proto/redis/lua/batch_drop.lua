-- At the source. Deletes the kept copies that one SCAN finds. Returns the next cursor, and the
-- number of copies.
local epoch_key = KEYS[2]
local mark = ARGV[1]
local cursor = ARGV[3]
local count = ARGV[4]

--include parts/wrong_mark.lua
--include parts/replicate_effects.lua

local refusal = wrong_mark(epoch_key, mark)
if refusal then
	return refusal
end
local scan = redis.call('SCAN', cursor, 'MATCH', REDIS_KEPT_PREFIX .. '*:*', 'COUNT', count)
local copies = scan[2]
-- SCAN may return more names than unpack() takes.
for i = 1, #copies, 1000 do
	redis.call('UNLINK', unpack(copies, i, math.min(i + 999, #copies)))
end
return { scan[1], #copies }
