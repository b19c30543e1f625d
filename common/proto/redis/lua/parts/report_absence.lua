--include parts/exists.lua
--include parts/kept_name.lua

-- At the target, for a key that it records. The coordinator lists keys by tag for the way back,
-- and must list each key that has a record. But the server reports only keys that change. So for a
-- key that is absent, write and delete the name of its kept copy: that name stands for the key.
local function report_absence(move, key)
	if move.forward_id or exists(key) then
		return
	end
	local name = kept_name(move.mark, key)
	local reply = redis.pcall('SET', name, '', 'NX')
	if reply and reply.ok then
		redis.call('UNLINK', name)
	end
end
