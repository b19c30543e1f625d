local function run_id()
	return string.match(redis.call('INFO', 'server'), 'run_id:(%x+)') or ''
end
