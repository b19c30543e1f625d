-- Deletes the run ids that were noted under `mark`, or under an earlier mark of its transition.
-- Only the mark tells how many steps there were, so call this before the mark goes.
local function drop_run_ids(mark)
	local epoch, last_step = mark:match('^(%d+)%.(%d+)$')
	local steps_max = 10000 -- a damaged mark must not block the server
	for step = 0, epoch and math.min(tonumber(last_step), steps_max) or -1 do
		local records, its_mark = REDIS_MOVED_PREFIX .. epoch, ':' .. epoch .. '.' .. step
		redis.call('UNLINK', records .. its_mark, records .. '-r' .. its_mark)
	end
end
