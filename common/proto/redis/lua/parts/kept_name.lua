-- The name of the copy of `key` that a source keeps under `mark`.
local function kept_name(mark, key)
	return REDIS_KEPT_PREFIX .. mark .. ':' .. key
end
