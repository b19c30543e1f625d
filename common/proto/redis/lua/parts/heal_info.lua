-- A number from a section of INFO, or nil.
local function number_in(info, name)
	return tonumber(string.match(info, '\n' .. name .. ':(%d+)'))
end
