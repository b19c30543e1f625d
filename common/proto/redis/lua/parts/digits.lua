-- A whole number as text. tostring() would write an exponent from 10^14 on.
local function digits(number)
	return string.format('%.0f', number)
end
