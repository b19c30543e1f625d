-- Since Redis 8.12, BLESS protects a key from eviction. Its release candidates are called 8.11.
local function is_blessed(name)
	return (redis.REDIS_VERSION_NUM or 0) >= 0x080b00 and redis.pcall('BLESS', 'GET', name)[1] ~= nil
end
