-- Returns an error reply if the server has another mark than `mark`, else nil.
local function wrong_mark(epoch_key, mark)
	local found = redis.call('GET', epoch_key)
	if found ~= mark then
		return redis.error_reply('EPOCH is not ' .. mark .. (found and '' or ': no mark'))
	end
end
