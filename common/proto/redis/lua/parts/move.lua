--include parts/wrong_mark.lua
--include parts/replicate_effects.lua

-- Names the arguments that redis_import_put_eval() gives to every script. Returns them as a table,
-- or nil and an error reply if the server has another mark.
local function begin_move(keys, args)
	local refusal = wrong_mark(keys[2], args[1])
	if refusal then
		return nil, refusal
	end
	local id = keys[3]:match('[^:]*$')
	local forward_id = id:match('^(.*)%-r$')
	local kind, store_id, read_ms = args[2]:match('^(%d+):?(%d*)@?(%d*)$')
	return {
		records = keys[3], -- hash of the keys that were moved to this server
		marks = keys[4], -- set of the marks under which this server has kept copies
		mark = args[1],
		store = kind == '1', -- a storage pool: the source keeps a copy
		records_id = kind == '1' and store_id or kind ~= '0' and kind, -- see wrong_records()
		read_ms = tonumber(read_ms), -- of struct redis_import, or nil
		id = id, -- '7' on the way forward, '7-r' on the way back
		forward_id = forward_id, -- '7' on the way back, else nil
		room = REDIS_ROOM_PREFIX .. (forward_id or id),
	}
end
