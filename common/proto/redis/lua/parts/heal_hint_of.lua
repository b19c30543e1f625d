local function note_of(rack, key)
	return redis.call('HGET', REDIS_HINTS_PREFIX .. rack, key) or
		redis.call('HGET', REDIS_REPORTS_PREFIX .. rack, key)
end
