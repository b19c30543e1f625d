local function is_ours(key)
	return key:sub(1, #RESP_OWN_PREFIX) == RESP_OWN_PREFIX
end
