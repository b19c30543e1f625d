-- Returns an error reply if the server has another mark than `mark`, else nil.
local function wrong_mark(epoch_key, mark)
	if redis.call('GET', epoch_key) ~= mark then
		return redis.error_reply('EPOCH is not ' .. mark)
	end
end
