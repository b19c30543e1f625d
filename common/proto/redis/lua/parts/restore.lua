--include parts/dump_with_flag.lua
--include parts/partial_copy.lua
--include parts/restore_with_flag.lua
--include parts/settle.lua

-- At the target. `value` is a dump, or '' if the source has no such key. `left_ms` is negative for
-- a key without a lifetime. Returns 1 if it has put the value there, 0 if there was no need, or an
-- error reply. With move.is_plain `value` is the text of a string. move.usage may have more
-- arguments for RESTORE.
local function restore(move, key, left_ms, given, value)
	if redis.call('HEXISTS', move.records, key) == 1 then
		return 0
	end
	local here = exists(key)
	local stays = value ~= '' and here and not given
	local function is_same()
		return value == (move.is_plain and redis.pcall('GET', key) or dump_with_flag(redis.pcall, key))
	end
	if value == '' or (stays and (not move.store or is_same())) then
		if move.forward_id or value ~= '' then
			write_even_if_full()
		end
		return settle(move, key, nil, given)
	end
	-- On its way back the key of a store may have a kept copy here.
	local name = (move.forward_id and move.store or here) and part_name(move.id, key) or key
	-- RESTORE gets a date: it takes 0 ms for "no expiry", and older servers write a relative time
	-- to their AOF, which then begins anew with each restart.
	local date = tonumber(left_ms) < 0 and '0' or date_in(left_ms, move.read_ms)
	local usage = move.usage or {}
	local reply
	if move.is_plain then
		reply = first_write(move, 'SET', name, value)
	else
		local function write(...)
			return first_write(move, ...)
		end
		local lacks_flag
		reply, lacks_flag =
			restore_with_flag(write, name, date, value, 'ABSTTL', 'REPLACE', unpack(usage))
		if lacks_flag then
			redis.call('UNLINK', name) -- it must not pass for a complete copy
		end
	end
	if is_oom(reply) then
		return reply
	end
	if failed(reply) then
		return redis.error_reply('UNREADABLE ' .. reply.err)
	end
	if move.is_plain and date ~= '0' then
		redis.call('PEXPIREAT', name, date)
	end
	if name ~= key then
		local placed = settle(move, key, name, given)
		-- In newer servers, RENAME resets a key's idle time and frequency.
		if placed == 1 and #usage > 0 then
			restore_with_flag(redis.pcall, key, date, value, 'ABSTTL', 'REPLACE', unpack(usage))
		end
		return placed
	end
	settle(move, key)
	return 1
end
