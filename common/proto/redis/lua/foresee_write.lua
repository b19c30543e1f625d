-- For NOLOOP: see tracking/foreseen_writes.h. It changes nothing, and needs Redis 7.0.
-- Without arguments it returns a digest of the key: of its type, contents and lifetime.
-- With a write it returns the digest that the key will have after that write, and then its reply.
-- It returns nil if the key is large, if an element has a TTL, or if the write changes nothing.
local key = KEYS[1]
local verb = ARGV[1] -- in lower case; the arguments behind the write's key follow
local most_elements = 128
local most_bytes = 32768

--include parts/element_ttls.lua

local kind = redis.call('TYPE', key).ok
local expiry = redis.call('PEXPIRETIME', key)
local items = {} -- a string's text or a list's elements in their order; else values by their names

local function exact_text(number)
	return string.format('%.17g', number)
end

-- Older servers do not know the command. `ttls` is a row of element_ttls.
local function has_element_lifetimes(ttls)
	local names = {}
	for name in pairs(items) do
		names[#names + 1] = name
	end
	local lifetimes = redis.pcall(ttls.read, key, ttls.word, #names, unpack(names))
	if lifetimes.err then
		return not string.find(string.lower(lifetimes.err), 'unknown')
	end
	return math.max(unpack(lifetimes)) >= 0
end

local function is_small()
	local counts = { hash = 'HLEN', list = 'LLEN', set = 'SCARD', zset = 'ZCARD' }
	if kind ~= 'string' and (not counts[kind] or redis.call(counts[kind], key) > most_elements) then
		return false
	end
	return redis.call('MEMORY', 'USAGE', key, 'SAMPLES', 0) <= most_bytes
end

local function read_items()
	if kind == 'string' then
		items = { redis.call('GET', key) }
	elseif kind == 'list' then
		items = redis.call('LRANGE', key, 0, -1)
	elseif kind == 'set' then
		for _, member in ipairs(redis.call('SMEMBERS', key)) do
			items[member] = ''
		end
	elseif kind == 'zset' then
		local all = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
		for i = 1, #all, 2 do
			items[all[i]] = exact_text(all[i + 1])
		end
	else
		local all = redis.call('HGETALL', key)
		for i = 1, #all, 2 do
			items[all[i]] = all[i + 1]
		end
	end
end

local function digest()
	local parts = {}
	for name, value in pairs(items) do
		parts[#parts + 1] = redis.sha1hex(name) .. redis.sha1hex(value)
	end
	if #parts == 0 then
		return redis.sha1hex('')
	end
	table.sort(parts)
	return redis.sha1hex(kind .. exact_text(math.max(expiry, -1)) .. ' ' .. table.concat(parts))
end

-- Each write changes `items`, and returns its reply, or nil.

local function add(name, amount)
	local old = tonumber(items[name] or 0)
	if not old or not amount then
		return nil
	end
	items[name] = string.format('%.0f', old + amount)
	return ':' .. items[name]
end

local function append()
	items[1] = (items[1] or '') .. ARGV[2]
	return ':' .. #items[1]
end

local function push()
	for i = 2, #ARGV do
		table.insert(items, verb == 'lpush' and 1 or #items + 1, ARGV[i])
	end
	return ':' .. #items
end

local function pop()
	local element = #ARGV == 1 and table.remove(items, verb == 'lpop' and 1 or #items)
	return element and '$' .. #element .. '\r\n' .. element
end

local function put()
	local new_count = 0
	for i = 2, #ARGV, kind == 'set' and 1 or 2 do
		local name, value = ARGV[i], kind == 'set' and '' or ARGV[i + 1]
		if kind == 'zset' then
			name, value = value, tonumber(name) and exact_text(name)
		end
		if not name or not value then
			return nil
		end
		new_count = new_count + (items[name] and 0 or 1)
		items[name] = value
	end
	return verb == 'hmset' and '+OK' or ':' .. new_count
end

local function remove()
	local gone_count = 0
	for i = 2, #ARGV do
		gone_count = gone_count + (items[ARGV[i]] and 1 or 0)
		items[ARGV[i]] = nil
	end
	return ':' .. gone_count
end

local function count()
	local amount = tonumber(ARGV[2] or 1)
	return add(1, amount and (string.find(verb, 'decr') and -amount or amount))
end

local function count_field()
	return add(ARGV[2], tonumber(ARGV[3]))
end

local writes = {
	string = { incr = count, incrby = count, decr = count, decrby = count, append = append },
	hash = { hset = put, hmset = put, hdel = remove, hincrby = count_field },
	list = { lpush = push, rpush = push, lpop = pop, rpop = pop },
	set = { sadd = put, srem = remove },
	zset = { zadd = put, zrem = remove },
}

if kind ~= 'none' then
	if not is_small() then
		return nil
	end
	read_items()
	if element_ttls[kind] and has_element_lifetimes(element_ttls[kind]) then
		return nil
	end
end
local before = digest()
if not verb then
	return before
end
for each, verbs in pairs(writes) do
	if kind == 'none' and verbs[verb] then
		kind = each
	end
end
local write = writes[kind] and writes[kind][verb]
local reply = write and write()
local after = digest()
return reply and after ~= before and { after, reply .. '\r\n' } or nil
