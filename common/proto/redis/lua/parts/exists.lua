local function exists(key)
	return redis.call('EXISTS', key) == 1
end
