--include parts/exists.lua
--include parts/kept_name.lua
--include parts/date_in.lua
--include parts/partial_copy.lua
--include parts/report_absence.lua
--include parts/write_even_if_full.lua

local function failed(reply)
	return type(reply) == 'table' and reply.err
end

local function is_oom(reply)
	return failed(reply) and reply.err:find('OOM')
end

-- At the target. Makes the script's first write, and returns its reply. A full server of a store
-- may take as many keys as it has given away: it frees their memory only when all keys have moved.
-- Then this sets move.uses_room. A script that knows that the server is full puts the error into
-- move.oom.
local function first_write(move, ...)
	local reply = move.oom or redis.pcall(...)
	if not is_oom(reply) or (tonumber(redis.call('GET', move.room)) or 0) <= 0 then
		return reply
	end
	move.uses_room = true
	write_even_if_full()
	return redis.pcall(...)
end

-- On the way back: deletes the kept copies of `key` if it is `given`. Otherwise a kept copy takes
-- the place of a lost key. Returns true if there was a copy.
local function take_kept_copies(move, key, given)
	local found = false
	for _, mark in ipairs(redis.call('SMEMBERS', REDIS_KEPT_PREFIX .. move.forward_id)) do
		local copy = kept_name(mark, key)
		if exists(copy) then
			found = true
			if given or exists(key) then
				redis.call('UNLINK', copy)
			else
				redis.call('RENAME', copy, key)
			end
		end
	end
	return found
end

-- At the target. Renames `part` (nil: there is no value) to `key`, and records the key as moved.
-- A half copy of the key goes. Returns 1 if the key got that value, else 0.
--
-- `given`: the source's value counts, and the one here is out of date. Otherwise a key that is here
-- without a record stays, and a store keeps the other value beside it.
local function settle(move, key, part, given)
	local placed = 0
	if given and exists(key) then
		redis.call('UNLINK', key)
	end
	local had_copy = move.forward_id and take_kept_copies(move, key, given)
	if part and exists(part) then
		if not exists(key) then
			redis.call('RENAME', part, key)
			placed = 1
		elseif not move.store then
			redis.call('UNLINK', part)
		else
			local conflict = REDIS_CONFLICT_PREFIX .. redis.sha1hex(date_in(0) .. key)
			redis.call('RENAME', part, conflict)
			redis.call('HSET', REDIS_CONFLICTS_KEY, conflict, key)
		end
	end
	if redis.call('HEXISTS', REDIS_PARTS_PREFIX .. move.id, key) == 1 then
		drop_half_copy(move.id, key)
	end
	if move.uses_room and not had_copy then
		redis.call('INCRBY', move.room, -1)
	end
	-- The record comes last: a script that fails must not leave a key that counts as moved.
	redis.call('HSET', move.records, key, '1')
	report_absence(move, key)
	return placed
end
