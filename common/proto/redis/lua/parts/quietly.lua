--include parts/replicate_effects.lua

-- Scripts are atomic. So each keyspace notification between these two messages is the script's own,
-- and proxies keep it from their subscribers: see proxy/redis/pubsub/hidden_channel.h.
local function announce(word)
	local listeners = redis.pcall('PUBLISH', REDIS_QUIET_CHANNEL, word)
	return type(listeners) == 'number' and listeners > 0
end

-- Runs `body`, and returns its result.
local function quietly(body)
	if not announce('begin') then
		return body()
	end
	-- Unlike pcall() of Redis, xpcall() leaves an error as it is.
	local ok, result = xpcall(body, function(problem)
		return problem
	end)
	announce('end')
	if not ok then
		error(result, 0)
	end
	return result
end
