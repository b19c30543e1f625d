-- At any server. Deletes the half copies that nobody can finish, and returns the keys of the
-- others, as SCAN does.
local scan_cursor = ARGV[3]

--include parts/move.lua
--include parts/exists.lua
--include parts/partial_copy.lua

local move, refusal = begin_move(KEYS, ARGV)
if not move then
	return refusal
end

if move.forward_id then -- the change was aborted
	local forward = redis.call('HSCAN', REDIS_PARTS_PREFIX .. move.forward_id, 0, 'COUNT', 200)[2]
	for i = 1, #forward, 2 do
		drop_half_copy(move.forward_id, forward[i])
	end
end

local scan = redis.call('HSCAN', REDIS_PARTS_PREFIX .. move.id, scan_cursor, 'COUNT', 200)
local keys = {}
for i = 1, #scan[2], 2 do
	local key, mark = scan[2][i], scan[2][i + 1]:match('^%S+')
	if mark ~= move.mark or redis.call('HEXISTS', move.records, key) == 1 then
		drop_half_copy(move.id, key)
	elseif exists(part_name(move.id, key)) then
		table.insert(keys, key)
	end
end
return { scan[1], keys }
