--include parts/quietly.lua

-- At the target, within quietly() and after the first write. Subscribers hear 'del' for a key whose
-- value is given up. That value was never here, so an empty one stands for it.
local function report_deletion(key)
	if redis.call('SET', key, '', 'NX') then
		announce('end')
		redis.pcall('UNLINK', key)
		announce('begin')
	end
end
