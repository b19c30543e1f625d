-- At the target. Adds a piece (parts/piece.lua) to the half copy of a key, if it begins at the
-- copy's cursor. Returns the next cursor, or a number when the key is recorded as moved. Without a
-- piece it only returns the cursor.
local key = KEYS[1]
local cursor = ARGV[3]
local next_cursor = ARGV[4]
local kind = ARGV[5]
local length = ARGV[6]
local left_ms = ARGV[7]
local given = ARGV[8] == '1'
local joins = ARGV[9]
local first_command = 10 -- its place in ARGV

--wrap parts/quietly.lua
--include parts/move.lua
--include parts/wrong_records.lua
--include parts/lengths.lua
--include parts/partial_copy.lua
--include parts/settle.lua
--include parts/run_piece.lua

local move, refusal = begin_move(KEYS, ARGV)
refusal = refusal or wrong_records(move)
if refusal then
	return refusal
end
if redis.call('HEXISTS', move.records, key) == 1 then
	return 0
end
local part = part_name(move.id, key)
local cursors = REDIS_PARTS_PREFIX .. move.id

-- The hash of cursors has 'MARK ERC' for each key. E: 1 if the copy existed after the last piece.
-- R: how often the copy was begun again. C: the cursor.
local function save_cursor(existed, restarts, at)
	return first_write(move, 'HSET', cursors, key, move.mark .. ' ' .. existed .. restarts .. at)
end

local function give_up(why)
	drop_half_copy(move.id, key)
	return redis.error_reply('CANNOT ' .. why)
end

-- A large dump holds its source up. So the refusal of one counts for some seconds: else each write
-- of a client would ask for another dump.
local refusal_key = part_name(move.id .. '-refused', key)
local refused = not cursor and redis.call('GET', refusal_key)
if refused then
	return give_up(refused)
end

local saved = redis.call('HGET', cursors, key) or ''
local mark, existed, restarts, at = saved:match('^(%S+) (%d)(%d)(.*)$')
if mark ~= move.mark then
	existed, restarts, at = 0, 0, ''
end
if existed == '1' and not exists(part) then -- the server has evicted the copy
	existed, at = 0, ''
end
restarts = tonumber(restarts)
local reply = save_cursor(existed, restarts, at)
if failed(reply) then
	return reply
end
if cursor ~= at then
	return at
end

if at == '' then
	redis.call('UNLINK', part)
end
if kind == 'same' then
	if not exists(key) then
		return give_up('tell the source from the target')
	end
	return settle(move, key)
end
local problem, is_whole = run_piece(part, ARGV, first_command, joins, move.read_ms)
if problem and problem:find('^RESTORE') then
	problem = 'take the ' .. kind .. ': ' .. problem
	if joins ~= '' then -- more than 1 MB
		redis.call('SET', refusal_key, problem, 'PX', 10000)
	end
end
if problem then
	return give_up(problem)
end

-- A half copy gets the lifetime too, so that it expires with its key.
local function set_lifetime()
	if tonumber(left_ms) >= 0 then
		redis.call('PEXPIREAT', part, date_in(left_ms, move.read_ms))
	end
end

if next_cursor ~= 'end' and not is_whole then
	save_cursor(redis.call('EXISTS', part), restarts, next_cursor)
	set_lifetime()
	return next_cursor
end

-- Elements may expire while a hash or set is copied. So such a copy may be longer than the
-- original; and it may be shorter, if that happens twice.
local timed = kind == 'timed'
if timed then
	kind = redis.call('TYPE', part).ok == 'set' and 'set' or 'hash'
end
local command = length_command[kind]
local extra = command and redis.call(command, part) - length or 0
if extra ~= 0 and not (timed and (extra > 0 or restarts > 0)) then
	if restarts > 1 then
		return give_up('make a copy of the same length')
	end
	save_cursor(0, restarts + 1, '')
	return ''
end
set_lifetime()
return settle(move, key, part, given)
