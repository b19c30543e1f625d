-- Calls fn(i) for i from `first` to `last` by `step`, and returns the array of the results. An
-- error of one call becomes its result. fn may also return its work in bytes. The loop ends early
-- when the work is worth about half a millisecond.
local function each(first, last, step, fn)
	local results = {}
	local count = 0
	local spent = 0
	for i = first, last, step do
		local ok, result, work = pcall(fn, i)
		if not ok and type(result) ~= 'table' then
			result = { err = 'ERR ' .. tostring(result) }
		end
		count = count + 1
		results[count] = result
		spent = spent + (work or 0)
		if spent > 131072 then
			break
		end
	end
	return results
end
