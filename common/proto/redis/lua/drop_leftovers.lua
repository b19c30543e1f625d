-- One short step of deleting what finished transitions have left, from `epoch` down to 1. Returns
-- the cursor and the epoch for the next step. It refuses while the server has a mark.
--
-- A key that lists others goes after these, so the work can begin anew at any time.
local epoch_key = KEYS[1]
local epoch = tonumber(ARGV[1])
local cursor = ARGV[2]

--include parts/replicate_effects.lua
--include parts/digits.lua
--include parts/drop_run_ids.lua
--include parts/exists.lua
--include parts/partial_copy.lua

local EPOCHS = 16
local USUAL_STEPS = 40 -- of a transition
local SCAN_COUNT = 200

local function drop_kept_copies(id)
	local scan = redis.call('SCAN', cursor, 'MATCH', REDIS_KEPT_PREFIX .. '*:*', 'COUNT', SCAN_COUNT)
	for _, copy in ipairs(scan[2]) do
		redis.call('UNLINK', copy)
	end
	if scan[1] == '0' then
		redis.call('UNLINK', REDIS_KEPT_PREFIX .. id, REDIS_KEPT_PREFIX .. id .. '-r')
	end
	return scan[1]
end

local function drop_half_copies(id)
	local scan = redis.call('HSCAN', REDIS_PARTS_PREFIX .. id, cursor, 'COUNT', SCAN_COUNT)
	for i = 1, #scan[2], 2 do
		drop_half_copy(id, scan[2][i])
	end
	return exists(REDIS_PARTS_PREFIX .. id) and scan[1] or '0'
end

-- Returns the next cursor, or nil when nothing of this transition is left.
local function drop_some(forward)
	local back = forward .. '-r'
	if redis.call('EXISTS', REDIS_KEPT_PREFIX .. forward, REDIS_KEPT_PREFIX .. back) > 0 then
		return drop_kept_copies(forward)
	end
	for _, id in ipairs({ forward, back }) do
		if exists(REDIS_PARTS_PREFIX .. id) then
			return drop_half_copies(id)
		end
		redis.call('UNLINK', REDIS_MOVED_PREFIX .. id, REDIS_TAGS_PREFIX .. id)
		redis.call('UNLINK', REDIS_ROOM_PREFIX .. id, REDIS_SAVED_PREFIX .. id)
	end
	-- A coordinator of 0.3.0 leaves these when it writes the next transition's mark.
	drop_run_ids(forward .. '.' .. USUAL_STEPS)
end

local mark = redis.call('GET', epoch_key)
if mark then
	return redis.error_reply('EPOCH is ' .. mark)
end
for _ = 1, math.min(epoch, EPOCHS) do
	local next_cursor = drop_some(digits(epoch))
	if next_cursor then
		return { next_cursor, epoch }
	end
	epoch, cursor = epoch - 1, '0'
end
return { '0', epoch }
