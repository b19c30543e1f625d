-- Returns an error reply if the server has a later mark than `mark`, else nil. A coordinator that
-- was stopped, or a command that was late, must not bring back an older mark.
local function later_mark(epoch_key, mark)
	local found = redis.call('GET', epoch_key)
	if not found then
		return nil
	end
	local its_epoch, its_step = found:match('^(%d+)%.(%d+)$')
	local epoch, step = mark:match('^(%d+)%.(%d+)$')
	if not its_epoch or not epoch then
		return nil
	end
	local ahead = tonumber(its_epoch) - tonumber(epoch)
	if ahead > 0 or (ahead == 0 and tonumber(its_step) > tonumber(step)) then
		return redis.error_reply('EPOCH is ' .. found)
	end
end
