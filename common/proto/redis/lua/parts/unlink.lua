--include parts/exists.lua
--include parts/kept_name.lua

-- At the source. Takes `key` away, and returns 1 if there was one, else 0. A store keeps a copy,
-- which takes the place of an earlier one.
--
-- For later calls it keeps the members of move.marks in move.known_marks, and sets move.mark_noted
-- when it has added its own mark.
local function unlink(move, key)
	if redis.call('HEXISTS', move.records, key) == 1 then
		return 0 -- this server is also the target, under another name
	end
	if not move.store then
		-- The other side may evict its record. This one would then say that the key is deleted.
		if move.forward_id then
			redis.call('HDEL', REDIS_MOVED_PREFIX .. move.forward_id, key)
		end
		return redis.call('UNLINK', key)
	end
	local copy = kept_name(move.mark, key)
	local kept = exists(key)
	if kept then
		-- RENAME comes first: a full server refuses INCRBY and SADD as the first write.
		redis.call('RENAME', key, copy)
		redis.call('INCRBY', move.room, '1')
	end
	move.known_marks = move.known_marks or redis.call('SMEMBERS', move.marks)
	for _, mark in ipairs(move.known_marks) do
		if mark ~= move.mark and exists(kept_name(mark, key)) then
			if kept then
				redis.call('UNLINK', kept_name(mark, key))
			else
				redis.call('RENAME', kept_name(mark, key), copy)
			end
			kept = true
		end
	end
	if kept and not move.mark_noted then
		redis.call('SADD', move.marks, move.mark)
		move.mark_noted = true
	end
	return kept and 1 or 0
end
