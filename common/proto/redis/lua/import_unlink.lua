-- At the source. Takes one key away, and answers as unlink() does.
local key = KEYS[1]

--wrap parts/quietly.lua

-- The short way, as in import_dump.lua: a store that has kept copies under this mark and no other.
local mark, records, marks = ARGV[1], KEYS[3], KEYS[4]
local is_store = ARGV[2]:match('^%d+') == '1'
if is_store and records:sub(-1) ~= 'r' and redis.call('GET', KEYS[2]) == mark then
	local known = redis.call('SMEMBERS', marks)
	local is_plain = #known == 1 and known[1] == mark and redis.call('HEXISTS', records, key) == 0
	if is_plain and redis.call('EXISTS', key) == 1 then
		redis.call('RENAME', key, REDIS_KEPT_PREFIX .. mark .. ':' .. key)
		redis.call('INCRBY', REDIS_ROOM_PREFIX .. mark:match('^%d+'), '1')
		return 1
	end
end

--include parts/move.lua
--include parts/unlink.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end
return unlink(move, key)
